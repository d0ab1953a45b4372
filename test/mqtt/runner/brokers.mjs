// Starts what a suite runs against: TernMQ, or the real Mosquitto.
import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { createWebSocketStream, WebSocketServer } from 'ws'
import { Mosquitto } from '#ternmq/test/harness/mosquitto.ts'
import { Ending } from '#ternmq/test/harness/test-end.ts'
import { startServer } from '../../client-kit/ternmq.mjs'
import { certificates, tlsServer } from '../../interop/runner/settings.mjs'
import { traitsOf } from '../differences.mjs'

const starts = { ternmq: startTernmq, mosquitto: startMosquitto }

/**
 * Starts a broker, passes it to `use` and kills it afterwards. The broker has:
 *     port, tlsPort, wsPort   its ports on 127.0.0.1
 *     ca                      path of the certificate that has signed the one for `localhost`
 *     dir                     the suite's folder
 *     killAndStart()          a restart of the broker or the group's leader, with the same ports and data
 *     hangUp(text)            sends SIGHUP to each member, and waits for the reload, which TernMQ logs with this text
 *     traits                  its values in differences.mjs
 *     env                     environment variables for the test programs
 * @param setup gets the folder, and returns the settings of both brokers
 * @param shape with `raft`, the ports are those of a follower
 */
export async function withBroker({ kind, dir, setup, shape }, use) {
  const ending = new Ending()
  try {
    const settings = (await setup?.(dir))?.[kind]
    const broker = await starts[kind](ending, { dir, shape, settings })
    const [ca, traits] = [join(certificates, 'ca.pem'), traitsOf(kind)]
    const env = {
      BROKER_URL: `tcp://127.0.0.1:${broker.port}`,
      BROKER_TRAITS: JSON.stringify(traits),
      MQTT_TLS_URL: `ssl://localhost:${broker.tlsPort}`,
      MQTT_WS_URL: `ws://127.0.0.1:${broker.wsPort}`,
      MQTT_CA: ca,
    }
    await use({ ...broker, ca, dir, traits, env })
  } finally {
    await ending.run()
  }
}

async function startTernmq(t, options) {
  const { ports, server, cluster } = await startServer(t, options, ({ broker }) => ({
    mqttListenPort: broker,
  }))
  const killAndStart = async () => {
    const leader = (await cluster?.leader()) ?? server
    await leader.kill()
    // another member takes over before this one returns
    await cluster?.leader()
    await leader.start()
    await cluster?.settled()
  }
  const hangUp = async (text) => {
    const leader = (await cluster?.leader()) ?? server
    await signalled(leader.process, text, new Set([leader.process, server.process]))
  }
  return { port: ports.broker, tlsPort: ports.broker, wsPort: ports.broker, killAndStart, hangUp }
}

async function startMosquitto(t, { dir, settings: { tlsLines, ...settings } = {} }) {
  const server = await Mosquitto.start(t, {
    dir,
    tls: { cert: tlsServer.tlsServerCertPath, key: tlsServer.tlsServerKeyPath, lines: tlsLines },
    // by default, Mosquitto drops what exceeds 1,000 messages per client, also retained ones
    settings: { persistence: true, max_queued_messages: 100_000, sys_interval: 1, ...settings },
  })
  // kill -9 would lose all changes since the last periodic save
  const killAndStart = () => server.stop().then(() => server.start())
  const hangUp = () => signalled(server.process, 'Reloading config.')
  return { ...server, wsPort: await relayWebSocket(t, server.port), killAndStart, hangUp }
}

/** Sends SIGHUP to `all`, and waits until `server` has logged a text once more. */
async function signalled(server, text, all = [server]) {
  const count = () => server.stdout.split(text).length
  const before = count()
  for (const each of all) each.signal('SIGHUP')
  await server.reached(() => count() > before, `logging "${text}"`)
}

/** Mosquitto from conda-forge has no WebSocket. @returns the port of a relay to `port` */
async function relayWebSocket(t, port) {
  const relay = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  relay.on('connection', (socket) => {
    const stream = createWebSocketStream(socket)
    pipeline(stream, connect(port, '127.0.0.1'), stream, () => socket.terminate())
  })
  t.after(() => relay.close())
  await once(relay, 'listening')
  return relay.address().port
}
