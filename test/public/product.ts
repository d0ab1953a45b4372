// Access to the product. No other file of this directory imports from src/.

import { Command } from 'commander'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { RealRandom } from '#ternmq/base/host/real/real-random.ts'
import { MemoryDisk } from '#ternmq/base/host/simulated/memory-disk.ts'
import { metricsOfBroker } from '#ternmq/monitoring/metrics-page.ts'
import { metricsPage, sourceOf } from '#ternmq/monitoring/test-kit/whole-page.ts'
import { runCli } from '#ternmq/server/cli/cli.ts'
import { environmentSettings, flagName } from '#ternmq/server/config/config.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { settingNames, settingOf } from '#ternmq/server/config/settings.ts'
import { startHttp } from '#ternmq/server/http/http.ts'
import { METHODS, ROUTES } from '#ternmq/server/http/routes.ts'
import { verbs } from '#ternmq/server/offers.ts'
import { System } from '#ternmq/server/system/system.ts'

export { environmentSettings, flagName, runCli, settingNames, settingOf, verbs }

export const silent = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
}

/** Returns the command line with all its commands. */
export async function commandLine(): Promise<Command> {
  let found: Command | undefined
  const { parseAsync } = Command.prototype
  Command.prototype.parseAsync = async function (this: Command) {
    found = this
    return this
  }
  try {
    // this command loads all others
    await runCli(['completion', 'bash'])
  } finally {
    Command.prototype.parseAsync = parseAsync
  }
  if (found) return found
  throw new Error('the command line does not use commander')
}

/** A route of the HTTP server. */
export interface HttpRoute {
  readonly url: string
  readonly method: string | readonly string[]
}

/** Data about the HTTP server of a broker. */
export interface HttpObservation {
  readonly routes: readonly HttpRoute[]
  /** Content type by URL. */
  readonly contentTypes: ReadonlyMap<string, string>
  /** Response of `/metrics`. */
  readonly metricsText: string
  readonly brokerMetrics: readonly { readonly name: string; readonly labels: readonly string[] }[]
}

/** Starts a broker in memory with its HTTP server, sends a request to each route, and stops it. */
export async function observeHttp(): Promise<HttpObservation> {
  const clock = new RealClock()
  const disk = new MemoryDisk({ clock })
  const parts = { clock, disk, log: silent, net: new RealNet(silent), random: new RealRandom() }
  const host = { ...parts, memoryBytes: 1024 ** 3 }
  const flags = { listenPort: '0', namesrvPort: '0', mappedFileSizeCommitLog: '65536' }
  const config = await loadConfig(host, { flags, file: undefined, isInsecureOpen: false, environment: {} })
  const system = new System({ host, config, processId: 1, hasNamesrv: true, hasBroker: true })
  await system.start()
  try {
    return await askAll({ ...sourceOf(system.broker), problem: async () => undefined })
  } finally {
    await system.close()
  }
}

async function askAll(serving: Parameters<typeof startHttp>[0]): Promise<HttpObservation> {
  const routes = [...ROUTES.keys()].map((url) => ({ url, method: METHODS }))
  const server = await startHttp(serving, { host: '127.0.0.1', port: 0 }, 100)
  const ask = (url: string): Promise<Response> => fetch(`http://127.0.0.1:${server.endpoint.port}${url}`)
  try {
    const contentTypes = new Map<string, string>()
    for (const { url } of routes) contentTypes.set(url, (await ask(url)).headers.get('content-type') ?? '')
    const brokerMetrics = serving.broker ? metricsOfBroker(serving.broker) : []
    return { routes, contentTypes, brokerMetrics, metricsText: (await metricsPage(serving.broker)).text }
  } finally {
    await server.close()
  }
}
