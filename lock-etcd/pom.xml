<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <parent>
    <groupId>dev.mortise</groupId>
    <artifactId>mortise</artifactId>
    <version>0.1.0-SNAPSHOT</version>
  </parent>

  <artifactId>lock-etcd</artifactId>
  <name>Mortise: locks in etcd</name>
  <description>Locks in an etcd cluster, with fencing tokens: consensus.</description>

  <properties>
    <!-- One JVM beside another module's build: the test clusters elect a new leader after a stall of 650 ms. -->
    <mortise.forks>1</mortise.forks>
  </properties>

  <dependencies>
    <dependency>
      <groupId>dev.mortise</groupId>
      <artifactId>lock-api</artifactId>
    </dependency>
    <dependency>
      <groupId>io.etcd</groupId>
      <artifactId>jetcd-core</artifactId>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <archive>
            <manifestEntries>
              <Automatic-Module-Name>dev.mortise.lock.etcd</Automatic-Module-Name>
            </manifestEntries>
          </archive>
        </configuration>
        <executions>
          <execution>
            <!-- The servers of etcd that the tests of other modules start too. -->
            <id>test-helpers</id>
            <goals>
              <goal>test-jar</goal>
            </goals>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile>
      <id>checks</id>
      <activation>
        <property>
          <name>!mortise.quick</name>
        </property>
      </activation>
      <dependencies>
        <dependency>
          <groupId>dev.mortise</groupId>
          <artifactId>lock-api</artifactId>
          <type>test-jar</type>
          <scope>test</scope>
        </dependency>
        <dependency>
          <groupId>dev.mortise</groupId>
          <artifactId>lock-tck</artifactId>
          <type>test-jar</type>
          <scope>test</scope>
        </dependency>
        <dependency>
          <groupId>dev.mortise</groupId>
          <artifactId>lock-tck</artifactId>
          <scope>test</scope>
        </dependency>
      </dependencies>
    </profile>
    <profile>
      <id>only-lock-etcd</id>
      <activation>
        <property>
          <name>mortise.only</name>
          <value>lock-etcd</value>
        </property>
      </activation>
      <properties>
        <skipTests>false</skipTests>
        <mortise.forks>4</mortise.forks>
      </properties>
    </profile>
  </profiles>
</project>
