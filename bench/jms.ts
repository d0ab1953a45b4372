// Measures JMS clients beside ActiveMQ Classic, and the start of a broker with all ports.
import { measureMessages } from './jms/messages.ts'
import { measureStart } from './jms/start.ts'
import { runParts } from './parts/bench.ts'
import { ON_NODE_20 } from './peer/server-name.ts'

await runParts({
  name: 'jms',
  parts: { messages: measureMessages, start: measureStart },
  peers: { ...ON_NODE_20, classic: 'ActiveMQ Classic 6.1.8' },
})
