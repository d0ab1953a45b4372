// Measures tiered storage: reads of history, uploads and their cost, the replacement of a broker, and the CPU time
// beside the tiers of Kafka and RocketMQ.
import { runParts } from './parts/bench.ts'
import { ON_NODE_20 } from './peer/server-name.ts'
import { measureBesideKafka } from './tiering/beside-kafka.ts'
import { measureBesideRocketmq } from './tiering/beside-rocketmq.ts'
import { measureReads } from './tiering/reads.ts'
import { measureReplacement } from './tiering/replacement.ts'
import { measureFewQueues, measureManyQueues } from './tiering/uploads.ts'

const PARTS = {
  reads: measureReads,
  uploads: measureFewQueues,
  queues: measureManyQueues,
  replacement: measureReplacement,
  kafka: measureBesideKafka,
  rocketmq: measureBesideRocketmq,
} as const

await runParts({
  name: 'tiering',
  parts: PARTS,
  peers: { ...ON_NODE_20, kafka: 'Kafka 4.3.1', rocketmq: 'RocketMQ 5.5.0' },
})
