import { connect } from 'node:net'
import { jmsPortsOf, listenersAt } from '../../test/harness/activemq.ts'
import { BrokerProcess } from '../../test/harness/broker-process.ts'
import { eventually } from '../../test/harness/eventually.ts'
import { freePorts } from '../../test/harness/free-ports.ts'
import { testFolder } from '../../test/harness/test-end.ts'
import { memoryMiB } from '../measure/process-stats.ts'
import { type Bench, withServers } from '../parts/bench.ts'
import { pause } from '../peer/interruption.ts'

const REST_MS = 8000
const FRAMES =
  'CONNECT\naccept-version:1.2\n\n\0SEND\ndestination:/queue/first\npersistent:true\nreceipt:1\n\nhello\0'

export async function measureStart({ note, runs, scaled, storeParent }: Bench): Promise<void> {
  for (let run = 0; run < runs; run++)
    await withServers(async (t) => {
      const free = await freePorts()
      const ports = jmsPortsOf(free)
      const settings = { ...listenersAt(ports), mqttListenPort: free.grpc, amqpManagementPort: free.raft }
      const broker = await BrokerProcess.create(t, {
        settings,
        protocols: ['kafka'],
        dir: testFolder(t, storeParent),
      })
      const beganMs = performance.now()
      const { pid } = broker.spawn()
      await eventually(() => isStoredAt(ports.stomp), { everyMs: 5 })
      note(
        'ternmq',
        'all ports: start to the first stored message, ms',
        performance.now() - beganMs,
        'at most 400',
      )
      await pause(scaled(REST_MS))
      note('ternmq', 'all ports: idle RSS, MiB', memoryMiB([Number(pid)], 'VmRSS'), 'below 100')
    })
}

async function isStoredAt(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  socket.write(FRAMES)
  for await (const chunk of socket) if (chunk.includes('RECEIPT')) return true
  return false
}
