package com.example.demo;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.test.context.bean.override.mockito.MockitoBean;

/** A user's test that turns the timers off. The test that runs it checks the job's mark in the store. */
@SpringBootTest
class MockedSchedulerTest {
    @MockitoBean
    private TaskScheduler scheduler;

    @Autowired
    private Reports reports;

    @Test
    void theJobRuns() {
        reports.writeReport();
    }
}
