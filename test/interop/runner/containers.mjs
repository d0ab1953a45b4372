// Network namespaces that stand for containers. Programs outside reach only their published ports.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { MAIN, ServerProcess } from '#ternmq/test/harness/server-process.ts'
import { HUB, Network } from '../../../dist/test/faults/cluster/network.js'
import { QUICK_JVM } from './jvm.mjs'
import { jarsOf } from './places.mjs'
import { Child } from './processes.mjs'

/** The process must have a network namespace of its own. */
export function containerNetwork(cleanup) {
  const network = new Network(cleanup)
  const subnet = HUB.host.replace(/\d+$/, '0/24')
  // only connections that choose the address of the hub as their source have a route, as those of `publish` do
  const commands = [
    `route add ${subnet} dev ${HUB.device} table 7`,
    `rule add from ${HUB.host} table 7`,
    `route delete ${subnet}`,
  ]
  execFileSync('ip', ['-batch', '-'], { input: `${commands.join('\n')}\n` })
  return network
}

/** As `docker run -p 127.0.0.1:OUTER:INNER`. @param ports the inner ports by the outer ones */
export async function publish(machine, ports) {
  for (const [outer, port] of Object.entries(ports)) {
    const server = createServer({ noDelay: true }, (client) => {
      const inner = connect({ host: machine.host, port, localAddress: HUB.host, noDelay: true })
      // an error closes both sides, which is how the client learns of it
      pipeline(client, inner, client, () => undefined)
    })
    await once(server.listen(Number(outer), '127.0.0.1'), 'listening')
  }
}

/** Starts a program in a container, or outside if `machine` is undefined. */
function startIn(machine, words, options) {
  const [command, ...args] = [...(machine?.prefix ?? []), ...words]
  return new Child({ command, args, ...options })
}

/** Runs `ternmq start` with its default ports. */
export function startServer(ending, machine, dir, variables, options = []) {
  const environment = {
    ...{ TERNMQ_BIND_ADDRESS: '0.0.0.0', TERNMQ_RUN_DIR: dir, ...variables },
    TERNMQ_STORE_PATH_ROOT_DIR: join(dir, machine.host),
    TERNMQ_MAPPED_FILE_SIZE_COMMIT_LOG: String(16 * 1024 * 1024),
  }
  const logPath = join(dir, `${machine.host}.log`)
  return new ServerProcess(ending, ['start', '--insecure-open', ...options], {
    prefix: machine.prefix,
    environment,
    logPath,
  })
}

/** Runs a command of ternmq with `--json`, and returns its result. */
export async function ternmq(machine, dir, words) {
  const lines = []
  const options = { name: 'ternmq', logFile: join(dir, 'commands.log'), onLine: (line) => lines.push(line) }
  const child = startIn(machine, [process.execPath, MAIN, ...words, '--json'], options)
  await child.ended
  if (lines.length === 0) throw new Error(await child.tail(3))
  return JSON.parse(lines.join('\n'))
}

/** Starts MappedClients.java. @returns a function that lets it send and consume */
export function startClients(machine, dir) {
  const waiting = new Map()
  // no DNS server can be reached, and the clients look up the name of their machine
  const hosts = join(dir, `hosts-${machine?.host ?? 'outside'}`)
  writeFileSync(hosts, `127.0.0.1 localhost ${hostname()}\n`)
  const options = [
    ...QUICK_JVM,
    '-Xmx512m',
    `-Duser.home=${dir}`,
    `-Djdk.net.hosts.file=${hosts}`,
    '-Drocketmq.client.rebalance.waitInterval=500',
  ]
  const child = startIn(machine, ['java', ...options, '-cp', jarsOf('grpc'), 'interop.MappedClients'], {
    name: 'java',
    logFile: join(dir, 'clients.log'),
    onLine: (line) => {
      const [, topic, state, text] = /^@(\S+) (ok|failed) (.*)$/.exec(line) ?? []
      waiting.get(topic)?.({ state, text })
    },
  })
  const ended = child.ended.then((how) => ({ state: 'failed', text: `java ended with ${how}` }))
  return async (kind, address, topic) => {
    const response = new Promise((resolve) => waiting.set(topic, resolve))
    child.write(`${kind} ${address} ${topic}`)
    const { state, text } = await Promise.race([response, ended])
    if (state !== 'ok') throw new Error(text)
    return text
  }
}
