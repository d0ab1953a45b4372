// Measures queues over AMQP 0-9-1: messages, connections and queues beside RabbitMQ, and large states of TernMQ alone.
// The part `leader` needs about 15 GiB of disk space.
import { RABBITMQ_VERSION } from '../test/harness/rabbitmq.ts'
import { measureDisk } from './amqp/disk-use.ts'
import { measureFootprint } from './amqp/footprint.ts'
import { measureBacklog, measureMillion } from './amqp/large-states.ts'
import { measureLeaderKills } from './amqp/leader-kills.ts'
import { measureMessages } from './amqp/messages.ts'
import { runParts } from './parts/bench.ts'
import { ON_NODE_20 } from './peer/server-name.ts'

const PARTS = {
  messages: measureMessages,
  footprint: measureFootprint,
  million: measureMillion,
  backlog: measureBacklog,
  disk: measureDisk,
  leader: measureLeaderKills,
} as const

await runParts({
  name: 'amqp',
  parts: PARTS,
  peers: { ...ON_NODE_20, rabbitmq: `RabbitMQ ${RABBITMQ_VERSION}` },
})
