import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { it } from 'node:test'
import { ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'

/** Arguments of `unshare` that run a command in a new network, where the default ports are free. */
const OWN_NETWORK = ['--map-root-user', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh']

/** State of a TCP socket in /proc/net/tcp. */
const LISTEN = '0A'

/** The TCP listeners and UDP sockets in the network of a process, as the kernel lists them. */
function listenersOf(pid: number | undefined): string[] {
  const tables = readdirSync(`/proc/${pid}/net`).filter((name) => /^(tcp|udp)6?$/.test(name))
  return tables.flatMap((table) => {
    const sockets = readFileSync(`/proc/${pid}/net/${table}`, 'utf8').matchAll(
      /^ *\d+: (\w+):(\w+) \S+ (\w+)/gm,
    )
    return [...sockets]
      .filter(([, , , state]) => state === LISTEN || table.startsWith('udp'))
      .map(
        ([, ip = '', port = '']) =>
          `${table} ${Buffer.from(ip, 'hex').reverse().join('.')}:${Number.parseInt(port, 16)}`,
      )
  })
}

// A new default port breaks the setups that use this port for something else. New listeners must be off by default.
it('a default start listens on these ports only', async (t) => {
  if (spawnSync('unshare', [...OWN_NETWORK, 'true']).status !== 0)
    return t.skip('requires a network namespace: Linux, unshare and iproute2')
  const cwd = testFolder(t)
  const server = new ServerProcess(t, ['start'], {
    cwd,
    environment: { HOME: cwd },
    prefix: ['unshare', ...OWN_NETWORK],
  })
  await server.logged('ready')
  const ports = { grpc: 8081, http: 8082, namesrv: 9876, vip: 10909, broker: 10911, slaves: 10912 }
  const expected = Object.values(ports).map((port) => `tcp 127.0.0.1:${port}`)
  assert.deepEqual(listenersOf(server.pid).sort(), expected.sort())
  await server.stop('SIGTERM')
})

it('--protocols opens the usual ports of each replica, unless a port is set [sweep]', async (t) => {
  if (spawnSync('unshare', [...OWN_NETWORK, 'true']).status !== 0)
    return t.skip('requires a network namespace: Linux, unshare and iproute2')
  const cwd = testFolder(t)
  const flags = ['--protocols=all', '--replicas=3', '--mqtt-listen-port=2883', '--openwire-listen-port=-1']
  const server = new ServerProcess(t, ['start', ...flags], {
    cwd,
    environment: { HOME: cwd },
    prefix: ['unshare', ...OWN_NETWORK],
  })
  const ready = await server.logged('ready')
  const expected = {
    kafkaServers: [9092, 9093, 9094],
    amqpAddresses: [5672, 5673, 5674],
    amqpManagementAddresses: [15_672, 15_673, 15_674],
    mqttAddresses: [2883, 2884, 2885],
    stompAddresses: [61_613, 61_612, 61_611],
  }
  for (const [field, ports] of Object.entries(expected))
    assert.equal(ready[field], ports.map((port) => `127.0.0.1:${port}`).join())
  assert.equal(ready.openwireAddresses, undefined)
  await server.stop('SIGTERM')
})
