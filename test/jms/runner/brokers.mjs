// Starts what a suite runs against: TernMQ, ActiveMQ Classic, Artemis or RabbitMQ.
import { join } from 'node:path'
import { Activemq, jmsPortsOf, listenersAt } from '#ternmq/test/harness/activemq.ts'
import { freePorts } from '#ternmq/test/harness/free-ports.ts'
import { downloadJars } from '#ternmq/test/harness/maven.ts'
import { installRabbitmq, Rabbitmq } from '#ternmq/test/harness/rabbitmq.ts'
import { Ending } from '#ternmq/test/harness/test-end.ts'
import { startServer } from '../../client-kit/ternmq.mjs'
import { QUICK_JVM } from '../../interop/runner/jvm.mjs'
import { projectDir } from '../../interop/runner/places.mjs'
import { certificates } from '../../interop/runner/settings.mjs'

export const FOLDER = join(projectDir, 'test/jms')

export const peers = [
  ...['classic', 'artemis'].map((name) => ({ name, install: () => downloadJars(join(FOLDER, name)) })),
  { name: 'rabbitmq', install: installRabbitmq },
]

const starts = { ternmq: startTernmq, classic: startPeer, artemis: startPeer, rabbitmq: startRabbitmq }

/**
 * Starts a broker, passes it to `use` and kills it afterwards. The broker has:
 *     kind, ports        `openwire`, `amqp` and `stomp`. TernMQ's also accept TLS. With `hasManagement`, also `management`
 *     server             TernMQ's `BrokerProcess`
 *     killAndStart()     kill -9 of the broker or the leader, and a start with the same ports and data
 *     env                environment variables for the test programs
 * @param options `kind`, `dir`, `env`, `hasManagement`, and for TernMQ `settings` and `shape`. With `raft`, the ports are those of a follower
 */
export async function withBroker({ env, ...options }, use) {
  const ending = new Ending()
  try {
    const { all, ports, ...broker } = await starts[options.kind](ending, options)
    const urlsOf = (list, suffix) => ({
      [`OPENWIRE_${suffix}`]: list.map(({ openwire }) => `tcp://localhost:${openwire}`).join(),
      [`AMQP_${suffix}`]: list.map(({ amqp }) => `amqp://localhost:${amqp}`).join(),
    })
    const own = {
      BROKER_KIND: options.kind,
      BROKER_CA: join(certificates, 'ca.pem'),
      STOMP_PORT: ports.stomp,
    }
    await use({
      ...broker,
      ports,
      kind: options.kind,
      env: { ...urlsOf([ports], 'URL'), ...urlsOf(all, 'URLS'), ...own, ...env },
    })
  } finally {
    await ending.run()
  }
}

async function startTernmq(t, options) {
  const all = []
  // the same queues and policies as in ../classic/Server.java
  const settings = { amqpDefinitionsFile: join(FOLDER, 'definitions.json'), ...options.settings }
  const management = options.hasManagement ? (await freePorts()).http : undefined
  const { cluster, ports, server } = await startServer(t, { ...options, settings }, (free) => {
    all.push(jmsPortsOf(free))
    return { ...listenersAt(jmsPortsOf(free)), amqpManagementPort: management }
  })
  const killAndStart = async () => {
    const victim = cluster ? await cluster.leader() : server
    await victim.kill()
    await victim.start()
  }
  return { all, killAndStart, server, ports: { ...jmsPortsOf(ports), management } }
}

async function startPeer(t, { dir, kind }) {
  const ports = jmsPortsOf(await freePorts())
  const peer = await Activemq.start(t, { dir, kind, ports, jvm: QUICK_JVM })
  return { all: [ports], killAndStart: () => peer.killAndStart(), ports }
}

async function startRabbitmq(t, { dir }) {
  const { spare: stomp } = await freePorts()
  const settings = { 'stomp.listeners.tcp.1': `127.0.0.1:${stomp}` }
  const { managementPort, port } = await Rabbitmq.start(t, {
    dir,
    settings,
    plugins: ['management', 'stomp'],
  })
  return { all: [], ports: { stomp, amqp: port, management: managementPort } }
}
