<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <groupId>dev.mortise</groupId>
  <artifactId>mortise</artifactId>
  <version>0.1.0-SNAPSHOT</version>
  <packaging>pom</packaging>

  <name>Mortise</name>
  <description>Distributed locks with leases and fencing tokens, over several stores.</description>
  <licenses>
    <license>
      <name>Apache-2.0</name>
      <url>https://www.apache.org/licenses/LICENSE-2.0</url>
    </license>
  </licenses>

  <modules>
    <module>bom</module>
    <module>lock-api</module>
    <module>lock-tck</module>
    <module>lock-jdbc</module>
    <module>lock-etcd</module>
    <module>lock-redis</module>
    <module>lock-zookeeper</module>
    <module>lock-redlock</module>
    <module>examples/hazelcast</module>
    <module>lock-cli</module>
    <module>examples/programs</module>
    <module>examples/existing-lock</module>
    <module>integrations/lock-micrometer</module>
    <module>integrations/lock-shedlock</module>
    <module>integrations/lock-spring-integration</module>
    <module>integrations/lock-spring-boot-starter</module>
    <module>integrations/acceptance</module>
    <module>examples/spring-boot</module>
  </modules>

  <properties>
    <maven.compiler.release>17</maven.compiler.release>
    <!-- The limit on test JVMs for the whole build, which tests one module at a time. More cause timeouts on two cores. -->
    <mortise.forks>3</mortise.forks>
    <!-- Generated cases per run of the kit. The thorough profile has the kit's full counts. -->
    <mortise.tck.scenarios>40</mortise.tck.scenarios>
    <mortise.tck.schedules>3</mortise.tck.schedules>
    <mortise.tck.idle>0</mortise.tck.idle>
    <mortise.simulation.scale>1</mortise.simulation.scale>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <!-- Every jar entry gets this time, so that the same sources give the same bytes. -->
    <project.build.outputTimestamp>2026-01-01T00:00:00Z</project.build.outputTimestamp>

    <!-- The newest versions that run on JDK 17. Error Prone 2.43.0 needs JDK 21. -->
    <error-prone.version>2.42.0</error-prone.version>
    <nullaway.version>0.13.1</nullaway.version>
    <palantir-java-format.version>2.103.0</palantir-java-format.version>
    <!-- Later releases of jqwik carry a usage clause that we do not want to impose on authors. -->
    <jqwik.version>1.9.3</jqwik.version>
    <junit.version>5.13.4</junit.version>
    <!-- The Netty line of Spring Boot 3, for tests. -->
    <netty41.version>4.1.133.Final</netty41.version>

    <!-- The integrations are compiled against Boot 3.5 and its libraries. The thorough tier also runs them under Boot 4. -->
    <spring-boot.version>3.5.16</spring-boot.version>
    <spring-boot4.version>4.2.0</spring-boot4.version>
    <spring.version>6.2.19</spring.version>
    <spring-integration.version>6.5.10</spring-integration.version>
    <micrometer.version>1.15.12</micrometer.version>
    <shedlock.version>7.9.0</shedlock.version>

    <mortise.lint.fork>true</mortise.lint.fork>
    <mortise.lint.main>-Xplugin:ErrorProne -Xep:NullAway:ERROR -XepOpt:NullAway:AnnotatedPackages=dev.mortise -XepOpt:NullAway:JSpecifyMode=true</mortise.lint.main>
    <!-- Tests get only the error checks, because the warnings take as long as the compilation. -->
    <mortise.lint.test>-Xplugin:ErrorProne -XepDisableAllWarnings -Xep:NullAway:OFF</mortise.lint.test>
    <!-- Lint categories that JDK 17 does not know, and would reject. -->
    <lint.since-21/>

    <!-- A module that is not published needs no Javadoc. -->
    <maven.deploy.skip>false</maven.deploy.skip>
    <mortise.skip-javadoc>${maven.deploy.skip}</mortise.skip-javadoc>
    <!-- Some libraries of the stores do not work as modules. Our named modules turn this off. -->
    <mortise.javadoc-on-class-path>true</mortise.javadoc-on-class-path>

    <skipTests>false</skipTests>
    <!-- Options for the JVM that runs the tests; the profile below adds to them. -->
    <argLine/>
  </properties>

  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>dev.mortise</groupId>
        <artifactId>mortise-bom</artifactId>
        <version>${project.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>dev.mortise</groupId>
        <artifactId>lock-api</artifactId>
        <version>${project.version}</version>
        <type>test-jar</type>
      </dependency>
      <dependency>
        <groupId>dev.mortise</groupId>
        <artifactId>lock-tck</artifactId>
        <version>${project.version}</version>
        <type>test-jar</type>
      </dependency>
      <dependency>
        <groupId>dev.mortise</groupId>
        <artifactId>lock-redis</artifactId>
        <version>${project.version}</version>
        <type>test-jar</type>
      </dependency>
      <dependency>
        <groupId>dev.mortise</groupId>
        <artifactId>lock-etcd</artifactId>
        <version>${project.version}</version>
        <type>test-jar</type>
      </dependency>
      <dependency>
        <groupId>dev.mortise</groupId>
        <artifactId>lock-zookeeper</artifactId>
        <version>${project.version}</version>
        <type>test-jar</type>
      </dependency>
      <dependency>
        <groupId>dev.mortise</groupId>
        <artifactId>lock-jdbc</artifactId>
        <version>${project.version}</version>
        <type>test-jar</type>
      </dependency>
      <dependency>
        <groupId>org.junit</groupId>
        <artifactId>junit-bom</artifactId>
        <version>${junit.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>net.jqwik</groupId>
        <artifactId>jqwik</artifactId>
        <version>${jqwik.version}</version>
      </dependency>
      <dependency>
        <groupId>org.assertj</groupId>
        <artifactId>assertj-core</artifactId>
        <version>3.27.7</version>
      </dependency>
      <dependency>
        <groupId>org.awaitility</groupId>
        <artifactId>awaitility</artifactId>
        <version>4.3.0</version>
      </dependency>
      <dependency>
        <groupId>org.jspecify</groupId>
        <artifactId>jspecify</artifactId>
        <version>1.0.0</version>
      </dependency>
      <dependency>
        <groupId>com.google.errorprone</groupId>
        <artifactId>error_prone_annotations</artifactId>
        <version>${error-prone.version}</version>
      </dependency>
      <dependency>
        <groupId>org.xerial</groupId>
        <artifactId>sqlite-jdbc</artifactId>
        <version>3.54.1.0</version>
      </dependency>
      <dependency>
        <groupId>org.postgresql</groupId>
        <artifactId>postgresql</artifactId>
        <version>42.7.13</version>
        <exclusions>
          <!-- Unused annotations. -->
          <exclusion>
            <groupId>org.checkerframework</groupId>
            <artifactId>checker-qual</artifactId>
          </exclusion>
        </exclusions>
      </dependency>
      <dependency>
        <groupId>org.mariadb.jdbc</groupId>
        <artifactId>mariadb-java-client</artifactId>
        <version>3.5.11</version>
        <exclusions>
          <!-- Windows' single sign-on, with JNA and a cache. -->
          <exclusion>
            <groupId>com.github.waffle</groupId>
            <artifactId>waffle-jna</artifactId>
          </exclusion>
        </exclusions>
      </dependency>
      <dependency>
        <groupId>com.mysql</groupId>
        <artifactId>mysql-connector-j</artifactId>
        <version>9.7.0</version>
        <exclusions>
          <!-- Only for the X DevAPI. -->
          <exclusion>
            <groupId>com.google.protobuf</groupId>
            <artifactId>protobuf-java</artifactId>
          </exclusion>
        </exclusions>
      </dependency>
      <dependency>
        <groupId>com.h2database</groupId>
        <artifactId>h2</artifactId>
        <version>2.5.252</version>
      </dependency>
      <dependency>
        <groupId>com.zaxxer</groupId>
        <artifactId>HikariCP</artifactId>
        <version>6.3.3</version>
      </dependency>
      <!-- Tests only: other pools that applications lend to lock-jdbc. -->
      <dependency>
        <groupId>org.apache.tomcat</groupId>
        <artifactId>tomcat-jdbc</artifactId>
        <version>10.1.48</version>
      </dependency>
      <dependency>
        <groupId>org.apache.commons</groupId>
        <artifactId>commons-dbcp2</artifactId>
        <version>2.13.0</version>
      </dependency>
      <dependency>
        <groupId>com.mchange</groupId>
        <artifactId>c3p0</artifactId>
        <version>0.11.2</version>
      </dependency>
      <!-- Redisson and jetcd depend on different Netty versions, which Maven would mix. -->
      <dependency>
        <groupId>io.netty</groupId>
        <artifactId>netty-bom</artifactId>
        <version>4.2.18.Final</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>org.slf4j</groupId>
        <artifactId>slf4j-api</artifactId>
        <version>2.0.20</version>
      </dependency>
      <dependency>
        <groupId>redis.clients</groupId>
        <artifactId>jedis</artifactId>
        <version>7.5.3</version>
      </dependency>
      <dependency>
        <groupId>org.redisson</groupId>
        <artifactId>redisson</artifactId>
        <version>4.7.0</version>
      </dependency>
      <!-- jetcd and its dependencies bring several versions of these. -->
      <dependency>
        <groupId>io.grpc</groupId>
        <artifactId>grpc-bom</artifactId>
        <version>1.82.4</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>com.google.guava</groupId>
        <artifactId>guava</artifactId>
        <version>33.6.0-jre</version>
      </dependency>
      <dependency>
        <groupId>io.etcd</groupId>
        <artifactId>jetcd-core</artifactId>
        <version>0.8.7</version>
      </dependency>
      <dependency>
        <groupId>org.apache.zookeeper</groupId>
        <artifactId>zookeeper</artifactId>
        <version>3.9.5</version>
        <exclusions>
          <exclusion>
            <groupId>ch.qos.logback</groupId>
            <artifactId>*</artifactId>
          </exclusion>
          <!-- Platform-specific native code. The JDK's implementation is enough. -->
          <exclusion>
            <groupId>io.netty</groupId>
            <artifactId>netty-transport-native-epoll</artifactId>
          </exclusion>
          <exclusion>
            <groupId>io.netty</groupId>
            <artifactId>netty-tcnative-boringssl-static</artifactId>
          </exclusion>
        </exclusions>
      </dependency>
      <dependency>
        <groupId>org.apache.curator</groupId>
        <artifactId>curator-framework</artifactId>
        <version>5.9.0</version>
        <exclusions>
          <!-- We use the later version above, and not every repository has the POM of Curator's version. -->
          <exclusion>
            <groupId>org.apache.zookeeper</groupId>
            <artifactId>zookeeper</artifactId>
          </exclusion>
        </exclusions>
      </dependency>
      <dependency>
        <groupId>org.apache.curator</groupId>
        <artifactId>curator-client</artifactId>
        <version>5.9.0</version>
        <exclusions>
          <exclusion>
            <groupId>org.apache.zookeeper</groupId>
            <artifactId>zookeeper</artifactId>
          </exclusion>
        </exclusions>
      </dependency>
      <dependency>
        <groupId>org.apache.curator</groupId>
        <artifactId>curator-recipes</artifactId>
        <version>5.9.0</version>
        <exclusions>
          <exclusion>
            <groupId>org.apache.zookeeper</groupId>
            <artifactId>zookeeper</artifactId>
          </exclusion>
        </exclusions>
      </dependency>
      <!-- Tests only: for the ZooKeeper server. -->
      <dependency>
        <groupId>io.dropwizard.metrics</groupId>
        <artifactId>metrics-core</artifactId>
        <version>4.1.12.1</version>
      </dependency>
      <dependency>
        <groupId>org.xerial.snappy</groupId>
        <artifactId>snappy-java</artifactId>
        <version>1.1.10.5</version>
      </dependency>
      <dependency>
        <groupId>org.slf4j</groupId>
        <artifactId>slf4j-simple</artifactId>
        <version>2.0.20</version>
      </dependency>
      <dependency>
        <groupId>info.picocli</groupId>
        <artifactId>picocli</artifactId>
        <version>4.7.7</version>
      </dependency>
      <!-- For the reports of the kit and the benchmark. Jedis also uses the first. -->
      <dependency>
        <groupId>com.google.code.gson</groupId>
        <artifactId>gson</artifactId>
        <version>2.13.2</version>
      </dependency>
      <dependency>
        <groupId>com.samskivert</groupId>
        <artifactId>jmustache</artifactId>
        <version>1.16</version>
      </dependency>
      <!-- Benchmark only: its histograms, and the peers. -->
      <dependency>
        <groupId>org.hdrhistogram</groupId>
        <artifactId>HdrHistogram</artifactId>
        <version>2.2.2</version>
      </dependency>
      <dependency>
        <groupId>org.springframework.integration</groupId>
        <artifactId>spring-integration-redis</artifactId>
        <version>7.1.2</version>
      </dependency>
      <dependency>
        <groupId>org.springframework.integration</groupId>
        <artifactId>spring-integration-jdbc</artifactId>
        <version>7.1.2</version>
      </dependency>
      <dependency>
        <groupId>io.lettuce</groupId>
        <artifactId>lettuce-core</artifactId>
        <version>7.5.2.RELEASE</version>
      </dependency>
      <dependency>
        <groupId>net.javacrumbs.shedlock</groupId>
        <artifactId>shedlock-provider-redis-spring</artifactId>
        <version>7.7.0</version>
      </dependency>
      <dependency>
        <groupId>net.javacrumbs.shedlock</groupId>
        <artifactId>shedlock-provider-jdbc-template</artifactId>
        <version>7.7.0</version>
      </dependency>
      <dependency>
        <groupId>org.slf4j</groupId>
        <artifactId>slf4j-nop</artifactId>
        <version>2.0.20</version>
      </dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <!-- Annotations for the compiler and tools. They are not needed at run time. -->
    <dependency>
      <groupId>org.jspecify</groupId>
      <artifactId>jspecify</artifactId>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>com.google.errorprone</groupId>
      <artifactId>error_prone_annotations</artifactId>
      <scope>provided</scope>
    </dependency>
  </dependencies>

  <build>
    <pluginManagement>
      <plugins>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-clean-plugin</artifactId>
          <version>3.5.0</version>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-resources-plugin</artifactId>
          <version>3.5.0</version>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-install-plugin</artifactId>
          <version>3.1.4</version>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-deploy-plugin</artifactId>
          <version>3.1.4</version>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-site-plugin</artifactId>
          <version>3.21.0</version>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-dependency-plugin</artifactId>
          <version>3.9.0</version>
        </plugin>

        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-compiler-plugin</artifactId>
          <version>3.14.1</version>
          <configuration>
            <proc>none</proc>
            <showWarnings>true</showWarnings>
            <compilerArgs>
              <!-- Concatenates with StringBuilder, because linking invokedynamic adds 30 ms to each start of ./mortise. -->
              <arg>-XDstringConcat=inline</arg>
            </compilerArgs>
          </configuration>
          <executions>
            <execution>
              <id>default-testCompile</id>
              <configuration>
                <!-- Tests compile on the class path, on which Surefire also runs them. -->
                <useModulePath>false</useModulePath>
              </configuration>
            </execution>
          </executions>
        </plugin>

        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-surefire-plugin</artifactId>
          <version>3.6.1</version>
          <configuration>
            <useModulePath>false</useModulePath>
            <trimStackTrace>false</trimStackTrace>
            <forkCount>${mortise.forks}</forkCount>
            <!-- The slowest tests have names late in the alphabet. They start first, so that they do not finish alone. -->
            <runOrder>reversealphabetical</runOrder>
            <!-- Test JVMs are short-lived and mostly wait. Without C2, lock-api's tests use half the CPU time. -->
            <argLine>-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${argLine}</argLine>
            <!-- A hung test fails the build after this time. -->
            <forkedProcessTimeoutInSeconds>2400</forkedProcessTimeoutInSeconds>
            <systemPropertyVariables>
              <mortise.tck.scenarios>${mortise.tck.scenarios}</mortise.tck.scenarios>
              <mortise.tck.schedules>${mortise.tck.schedules}</mortise.tck.schedules>
              <mortise.tck.idle>${mortise.tck.idle}</mortise.tck.idle>
              <mortise.simulation.scale>${mortise.simulation.scale}</mortise.simulation.scale>
            </systemPropertyVariables>
            <includes>
              <include>**/*Test.java</include>
              <include>**/*Tests.java</include>
              <include>**/*Properties.java</include>
            </includes>
            <properties>
              <!-- Only classes with @Execution run two tests at a time. -->
              <configurationParameters>
                jqwik.database = ${project.build.directory}/jqwik-database
                jqwik.reporting.onlyfailures = true
                junit.jupiter.execution.timeout.default = 10 m
                junit.jupiter.extensions.autodetection.enabled = true
                junit.jupiter.execution.parallel.enabled = true
                junit.jupiter.execution.parallel.config.strategy = fixed
                junit.jupiter.execution.parallel.config.fixed.parallelism = 2
                junit.jupiter.execution.parallel.config.fixed.max-pool-size = 2
              </configurationParameters>
            </properties>
          </configuration>
        </plugin>

        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-jar-plugin</artifactId>
          <version>3.5.0</version>
        </plugin>

        <plugin>
          <groupId>com.diffplug.spotless</groupId>
          <artifactId>spotless-maven-plugin</artifactId>
          <version>3.11.0</version>
          <configuration>
            <lineEndings>UNIX</lineEndings>
            <java>
              <palantirJavaFormat>
                <version>${palantir-java-format.version}</version>
                <formatJavadoc>false</formatJavadoc>
              </palantirJavaFormat>
              <removeUnusedImports>
                <engine>google-java-format</engine>
              </removeUnusedImports>
            </java>
          </configuration>
        </plugin>

        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-enforcer-plugin</artifactId>
          <version>3.6.2</version>
        </plugin>
      </plugins>
    </pluginManagement>

    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-enforcer-plugin</artifactId>
        <executions>
          <execution>
            <id>what-we-build-with</id>
            <goals>
              <goal>enforce</goal>
            </goals>
            <configuration>
              <rules>
                <requireJavaVersion>
                  <version>[17,)</version>
                  <message>Mortise is built with JDK 17 or later. Set JAVA_HOME to one.</message>
                </requireJavaVersion>
                <requireMavenVersion>
                  <version>[3.8,)</version>
                </requireMavenVersion>
                <dependencyConvergence/>
              </rules>
            </configuration>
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
      <modules>
        <!-- The benchmark starts its servers from the test jars, which a quick build omits. -->
        <module>lock-bench</module>
      </modules>
      <dependencies>
        <dependency>
          <groupId>org.junit.jupiter</groupId>
          <artifactId>junit-jupiter</artifactId>
          <scope>test</scope>
        </dependency>
        <dependency>
          <groupId>net.jqwik</groupId>
          <artifactId>jqwik</artifactId>
          <scope>test</scope>
        </dependency>
        <dependency>
          <groupId>org.assertj</groupId>
          <artifactId>assertj-core</artifactId>
          <scope>test</scope>
        </dependency>
        <dependency>
          <groupId>org.awaitility</groupId>
          <artifactId>awaitility</artifactId>
          <scope>test</scope>
        </dependency>
      </dependencies>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-compiler-plugin</artifactId>
            <configuration>
              <!-- Error Prone reads javac's internals. A forked compiler gets the JVM options for that without changing Maven's. -->
              <fork>${mortise.lint.fork}</fork>
              <executable>${java.home}/bin/javac</executable>
              <compilerArgs combine.children="append">
                <!-- -try is off because a try body often does not name its lease, and -serial because exceptions are not serialized. -->
                <arg>-Xlint:all,-classfile,-exports,-options,-processing,-requires-automatic,-requires-transitive-automatic,-serial,-try${lint.since-21}</arg>
                <arg>-Werror</arg>
                <arg>-XDcompilePolicy=simple</arg>
                <arg>--should-stop=ifError=FLOW</arg>
                <arg>-XDaddTypeAnnotationsToSymbol=true</arg>
                <!-- The compiler's JVM is too short-lived to benefit from C2. -->
                <arg>-J-XX:TieredStopAtLevel=1</arg>
                <arg>-J-XX:+UseSerialGC</arg>
                <arg>-J--add-exports=jdk.compiler/com.sun.tools.javac.api=ALL-UNNAMED</arg>
                <arg>-J--add-exports=jdk.compiler/com.sun.tools.javac.file=ALL-UNNAMED</arg>
                <arg>-J--add-exports=jdk.compiler/com.sun.tools.javac.main=ALL-UNNAMED</arg>
                <arg>-J--add-exports=jdk.compiler/com.sun.tools.javac.model=ALL-UNNAMED</arg>
                <arg>-J--add-exports=jdk.compiler/com.sun.tools.javac.parser=ALL-UNNAMED</arg>
                <arg>-J--add-exports=jdk.compiler/com.sun.tools.javac.processing=ALL-UNNAMED</arg>
                <arg>-J--add-exports=jdk.compiler/com.sun.tools.javac.tree=ALL-UNNAMED</arg>
                <arg>-J--add-exports=jdk.compiler/com.sun.tools.javac.util=ALL-UNNAMED</arg>
                <arg>-J--add-opens=jdk.compiler/com.sun.tools.javac.code=ALL-UNNAMED</arg>
                <arg>-J--add-opens=jdk.compiler/com.sun.tools.javac.comp=ALL-UNNAMED</arg>
              </compilerArgs>
              <annotationProcessorPaths>
                <path>
                  <groupId>com.google.errorprone</groupId>
                  <artifactId>error_prone_core</artifactId>
                  <version>${error-prone.version}</version>
                </path>
                <path>
                  <groupId>com.uber.nullaway</groupId>
                  <artifactId>nullaway</artifactId>
                  <version>${nullaway.version}</version>
                </path>
              </annotationProcessorPaths>
            </configuration>
            <executions>
              <execution>
                <id>default-compile</id>
                <configuration>
                  <compilerArgs combine.children="append">
                    <arg>${mortise.lint.main}</arg>
                  </compilerArgs>
                </configuration>
              </execution>
              <execution>
                <id>default-testCompile</id>
                <configuration>
                  <compilerArgs combine.children="append">
                    <arg>${mortise.lint.test}</arg>
                  </compilerArgs>
                </configuration>
              </execution>
            </executions>
          </plugin>
          <plugin>
            <groupId>com.diffplug.spotless</groupId>
            <artifactId>spotless-maven-plugin</artifactId>
            <executions>
              <execution>
                <id>format</id>
                <phase>validate</phase>
                <goals>
                  <goal>check</goal>
                </goals>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <!-- The build of ./mortise: no tests, no checks and few downloads. It has its own output folder, because Maven
           would not lint classes that it finds already compiled. -->
      <id>quick</id>
      <activation>
        <property>
          <name>mortise.quick</name>
        </property>
      </activation>
      <properties>
        <maven.test.skip>true</maven.test.skip>
      </properties>
      <build>
        <directory>target/quick</directory>
      </build>
    </profile>
    <profile>
      <!-- Plain ./verify leaves out Error Prone and NullAway, which take most of the compilation time. -->
      <id>no-lint</id>
      <properties>
        <mortise.lint.fork>false</mortise.lint.fork>
        <mortise.lint.main/>
        <mortise.lint.test/>
      </properties>
    </profile>
    <profile>
      <!-- `./verify lock-jdbc` passes `-Dmortise.only=lock-jdbc`. Other modules are built but not tested. -->
      <id>only-one-module</id>
      <activation>
        <property>
          <name>mortise.only</name>
        </property>
      </activation>
      <properties>
        <skipTests>true</skipTests>
        <mortise.simulation.scale>4</mortise.simulation.scale>
      </properties>
    </profile>
    <profile>
      <!-- Full scenario counts. Tests that read this property also run more rounds. -->
      <id>thorough</id>
      <activation>
        <property>
          <name>mortise.thorough</name>
        </property>
      </activation>
      <properties>
        <mortise.tck.scenarios>120</mortise.tck.scenarios>
        <mortise.tck.schedules>12</mortise.tck.schedules>
        <mortise.tck.idle>65</mortise.tck.idle>
        <mortise.simulation.scale>8</mortise.simulation.scale>
      </properties>
    </profile>
    <profile>
      <!-- The published artifacts. Use it with -Dmortise.quick, which builds no test jars. -->
      <id>release</id>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-source-plugin</artifactId>
            <version>3.4.0</version>
            <executions>
              <execution>
                <goals>
                  <goal>jar-no-fork</goal>
                </goals>
              </execution>
            </executions>
          </plugin>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-javadoc-plugin</artifactId>
            <version>3.12.0</version>
            <configuration>
              <skip>${mortise.skip-javadoc}</skip>
              <doclint>reference</doclint>
              <detectOfflineLinks>false</detectOfflineLinks>
              <excludePackageNames>*.internal:*.internal.*</excludePackageNames>
              <legacyMode>${mortise.javadoc-on-class-path}</legacyMode>
              <quiet>true</quiet>
            </configuration>
            <executions>
              <execution>
                <goals>
                  <goal>jar</goal>
                </goals>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <id>lint-since-21</id>
      <activation>
        <jdk>[21,)</jdk>
      </activation>
      <properties>
        <lint.since-21>,-this-escape</lint.since-21>
      </properties>
    </profile>
    <profile>
      <!-- These JDKs warn when a driver loads its native library, unless native access is enabled. -->
      <id>native-access</id>
      <activation>
        <jdk>[22,)</jdk>
      </activation>
      <properties>
        <argLine>--enable-native-access=ALL-UNNAMED</argLine>
      </properties>
    </profile>
  </profiles>
</project>
