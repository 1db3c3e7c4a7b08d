package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.support.AbstractBeanDefinition;
import org.springframework.scheduling.annotation.Scheduled;

/** Two scheduled jobs with one name share one mark. */
class SharedJobNameTest extends Fixture {
    private static final String HOURLY = "0 0 * * * *";

    @Retention(RetentionPolicy.RUNTIME)
    @Scheduled(cron = HOURLY)
    @interface Hourly {}

    static class Report {
        @Scheduled(cron = HOURLY)
        @Locked(name = "report", atMostEvery = "30m")
        public void write() {}
    }

    static class InheritedReport extends Report {}

    static class Copy {
        @Scheduled(cron = HOURLY)
        @Locked(name = "report", atMostEvery = "30m")
        public void copy() {}
    }

    static class CopyWithTwoSchedules {
        @Scheduled(cron = "0 0 2 * * *")
        @Scheduled(cron = "0 30 14 * * *")
        @Locked(name = "report", untilDoneEvery = "6h")
        public void copy() {}
    }

    static class CopyWithComposedSchedule {
        @Hourly
        @Locked(name = "report", atMostEvery = "30m")
        public void copy() {}
    }

    static class ThreeJobs extends Copy {
        @Hourly
        @Locked(name = "report", atMostEvery = "30m")
        public void send() {}

        @Hourly
        @Locked(name = "report", atMostEvery = "30m")
        public void archive() {}
    }

    static class RegistersACopy {
        RegistersACopy(ConfigurableListableBeanFactory beans) {
            beans.registerSingleton("copy", beans.initializeBean(new Copy(), "copy"));
        }
    }

    static class OtherName {
        @Scheduled(cron = HOURLY)
        @Locked(name = "clean-up", atMostEvery = "30m")
        public void clean() {}
    }

    static class ManualTrigger {
        @Locked(name = "report", atMostEvery = "30m")
        public void writeNow() {}
    }

    static class PlainLock {
        @Scheduled(cron = HOURLY)
        @Locked(name = "report")
        public void archive() {}
    }

    static class WithKey {
        @Scheduled(cron = HOURLY)
        @Locked(name = "report", key = "@other.region()", atMostEvery = "30m")
        public void writeForRegion() {}

        public String region() {
            return "north";
        }
    }

    private List<String> warningsBesideTheReport(Class<?> other) {
        application()
                .withBean("report", Report.class)
                .withBean("other", other)
                .run(context -> assertThat(context).hasNotFailed());
        return log.containing("has the same name as");
    }

    @ParameterizedTest
    @ValueSource(classes = {Copy.class, CopyWithTwoSchedules.class, CopyWithComposedSchedule.class})
    void aSecondScheduledJobIsWarnedAboutAtStartUp(Class<?> other) {
        assertThat(warningsBesideTheReport(other))
                .singleElement()
                .asString()
                .contains("WARNING", "Report.write", ".copy", "its own name");
    }

    @ParameterizedTest
    @ValueSource(classes = {OtherName.class, ManualTrigger.class, PlainLock.class, WithKey.class})
    void aMethodThatIsNoSecondScheduledJobOfThatNameIsNot(Class<?> other) {
        assertThat(warningsBesideTheReport(other)).isEmpty();
    }

    @Test
    void anInheritedMethodIsASecondJob() {
        assertThat(warningsBesideTheReport(InheritedReport.class))
                .singleElement()
                .asString()
                .contains("'report'", "'other'");
    }

    @Test
    void oneClassUnderTwoBeanNamesIsOneJob() {
        assertThat(warningsBesideTheReport(Report.class)).isEmpty();
    }

    @Test
    void anAbstractBeanDefinitionIsNoJob() {
        application()
                .withBean(
                        "template",
                        Report.class,
                        Report::new,
                        definition -> ((AbstractBeanDefinition) definition).setAbstract(true))
                .withBean("report", InheritedReport.class)
                .run(context -> assertThat(context).hasNotFailed());
        assertThat(log.containing("has the same name as")).isEmpty();
    }

    @Test
    void aBeanWithoutADefinitionIsAJob() {
        assertThat(warningsBesideTheReport(RegistersACopy.class))
                .singleElement()
                .asString()
                .contains("'copy'");
    }

    @Test
    void eachFurtherMethodOfOneBeanIsWarnedAboutOnce() {
        application()
                .withBean(ThreeJobs.class)
                .run(context -> context.getBean(ThreeJobs.class).copy());
        assertThat(log.containing("has the same name as")).hasSize(2);
    }
}
