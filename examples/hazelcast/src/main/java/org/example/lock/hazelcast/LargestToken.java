package org.example.lock.hazelcast;

import com.hazelcast.nio.ObjectDataInput;
import com.hazelcast.nio.ObjectDataOutput;
import com.hazelcast.spi.merge.MergingValue;
import com.hazelcast.spi.merge.SplitBrainMergePolicy;

/**
 * Merges a cluster after a partition by keeping each name's row with the larger token, so that tokens grow from then
 * on. {@link HazelcastLocks#configure} installs it.
 */
public final class LargestToken implements SplitBrainMergePolicy<Object, MergingValue<Object>, Object> {

    /** Hazelcast creates the policy by reflection. */
    public LargestToken() {}

    @Override
    public Object merge(MergingValue<Object> merging, MergingValue<Object> existing) {
        if (existing == null) {
            return merging.getDeserializedValue();
        }
        Row theirs = (Row) merging.getDeserializedValue();
        Row ours = (Row) existing.getDeserializedValue();
        return theirs.token() > ours.token() ? theirs : ours;
    }

    @Override
    public void writeData(ObjectDataOutput out) {}

    @Override
    public void readData(ObjectDataInput in) {}
}
