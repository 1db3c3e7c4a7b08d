package org.example;

import kafka.Kafka;
import kafka.tools.StorageTool;
import org.apache.kafka.common.Uuid;

/**
 * Runs a new broker with the settings of a file. Spring's embedded broker would listen on every network interface,
 * whatever its settings say.
 */
public class KafkaBroker {
    public static void main(String[] args) {
        StorageTool.execute(new String[] {"format", "-t", Uuid.randomUuid().toString(), "-c", args[0]}, System.out);
        Kafka.main(args);
    }
}
