// A stored batch is one record of the log for several offsets of its queue. Its body is a RocketMQ batch
// (`message-batch.ts`) if it has the flag NEED_UNWRAP, and otherwise a Kafka batch (`batch-layout.ts`). The message with
// the offset `queueOffset + i` has the log position `physicalOffset + i`, which no other record can have.

/** No batch of 1 MiB has more records, unless it is compressed. */
export const BATCH_COUNT_MAX = 131_072

/** Limit of the records of a batch without their compression. */
export const INFLATED_BYTES_MAX = 16 * 1024 * 1024

/** Property of a Kafka batch that has keys for the index. Without it, dispatch leaves the batch compressed. */
export const INDEXED = 'TERN_KEYS'
export const INDEXED_PROPERTY: Buffer = Buffer.from(`${INDEXED}\u00011\u0002`)

/** Returns the body for a Kafka batch. Zeros follow the batch if that is needed to give each message a position. */
export function padded(batch: Buffer, count: number): Buffer {
  return batch.length >= count ? batch : Buffer.concat([batch], count)
}
