import { dirname } from 'node:path'
import { MqError } from '../base/errors.ts'
import type { Clock, Disk, Logger, Timer } from '../base/host.ts'
import type { Peer } from '../base/peer.ts'
import { RateLimitedLog } from '../base/rate-limited-log.ts'
import { INDENTED_JSON } from '../base/saved-state.ts'
import { StateFile } from '../base/store-file.ts'
import { WorkSlices } from '../base/work-slices.ts'
import type { HandlersByCode } from '../protocol/frame/request.ts'
import { parseHolder, RAFT_GROUPS_NAMESPACE } from '../protocol/model/group-lineage.ts'
import { configHandlers } from './config-handlers.ts'
import { KV_FILE, KvConfig, makeDirectory, ORDER_TOPIC_CONFIG } from './kv-config.ts'
import { kvHandlers } from './kv-handlers.ts'
import { NamesrvConfig, type NamesrvSettings } from './namesrv-config.ts'
import { brokerHandlers, type SendToPeer } from './routes/broker-handlers.ts'
import { hasAllTopics } from './routes/broker-table.ts'
import { DirectRoutes } from './routes/direct-routes.ts'
import { KeptQueuesFile } from './routes/kept-queues-file.ts'
import { routeHandlers } from './routes/route-handlers.ts'
import { type BrokerAddress, RouteTable } from './routes/route-table.ts'
import { type TopicHandlerParts, topicHandlers } from './routes/topic-handlers.ts'

export interface NameServerOptions {
  readonly host: { readonly clock: Clock; readonly disk: Disk; readonly log: Logger }
  /** Path of the file that RocketMQ calls kvConfig.json. Its folder is created with the first change. */
  readonly kvConfigPath: string
  /** Whether this client may change settings: it is on the same machine, or has the permission. */
  readonly mayChangeConfig: (peer: Peer) => boolean
  /** Whether brokers start together with this NameServer. If so, `needWaitForService` has no effect. */
  readonly hasOwnBrokers?: boolean
  /** Port at which clients get the brokers' internal network addresses, not the advertised ones. Default: none. */
  readonly directPort?: number
  /** Settings that differ from RocketMQ's defaults. */
  readonly settings?: Partial<NamesrvSettings>
  /** Further read-only values to show with the settings, such as `listenPort`. */
  readonly facts?: Readonly<Record<string, string>>
  /** Settings of the process that cannot be changed at run time. Requests to change them are refused. */
  readonly startOnly?: readonly string[]
  /** Path of the file with settings that were changed at run time. Default: they are lost in a restart. */
  readonly settingsPath?: string
  /** Path of the file with the queues of broker groups that are down. Default: they are lost in a restart. */
  readonly keptPath?: string
}

/** How long route requests wait after a restart, so that brokers can register. Clients time out after 3 s. */
const STARTUP_GRACE_MS = 2500

export const NAMESRV_SETTINGS_FILE = new StateFile<object>('namesrv/dynamic.json', {
  about: 'NameServer settings that were changed at run time',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  codec: INDENTED_JSON,
})

/**
 * A NameServer without network code. A gateway passes requests to `handlers` and reports closed
 * connections. NameServers do not communicate with each other; brokers register with all of them.
 */
export class NameServer {
  readonly kv: KvConfig
  readonly #options: NameServerOptions
  readonly #config: NamesrvConfig
  readonly #routes: RouteTable
  readonly #keptFile: KeptQueuesFile | undefined
  readonly #startedMs: number
  #scanTimer: Timer | undefined
  #isSweeping = false

  /**
   * Reads the KV configuration and begins to check for inactive brokers.
   * @throws MqError storeUnreadable if the KV configuration or the stored settings are invalid
   */
  constructor(options: NameServerOptions) {
    const { host, keptPath, kvConfigPath, settings, settingsPath, facts } = options
    this.#options = options
    this.#config = new NamesrvConfig(settings, { kvConfigPath, ...facts })
    if (settingsPath !== undefined) {
      const file = NAMESRV_SETTINGS_FILE.at(host.disk, settingsPath)
      file.repair(host)
      file.readInto((content) => this.#config.restore(content))
    }
    KV_FILE.at(host.disk, kvConfigPath).repair(host)
    this.kv = new KvConfig(host.disk, kvConfigPath)
    this.#routes = new RouteTable(this.#config.values)
    this.#keptFile = keptPath === undefined ? undefined : new KeptQueuesFile(host, keptPath, this.#routes)
    this.#routes.onChange = () => this.#keptFile?.scheduleSave()
    this.#routes.onSweepNeeded = () => void this.#sweep()
    this.#startedMs = host.clock.monoMs()
    this.#scanLater()
  }

  /**
   * Returns the handlers for all requests to a NameServer, by code.
   * @param sendToPeer sends a request to a broker over its own connection. Without it, the broker that registered last
   * gets a disputed name
   * @param listedFor returns the filter for the topics that a client may see. Default: all topics
   */
  handlers(
    sendToPeer: SendToPeer = rejectSendToPeer,
    listedFor: TopicHandlerParts['listedFor'] = () => undefined,
  ): HandlersByCode {
    const [routes, kv, config] = [this.#routes, this.kv, this.#config]
    const { directPort = 0, host, mayChangeConfig } = this.#options
    const direct = new DirectRoutes({ membersOf: (name) => routes.membersOf(name), directPort })
    const { values: settings } = config
    const { log } = host
    return {
      ...routeHandlers(
        {
          isReady: () => this.#isReady(),
          isStarting: () => this.#isStarting(),
          routes,
          clock: host.clock,
          orderTopicConf: (topic) =>
            settings.orderMessageEnable ? kv.get(ORDER_TOPIC_CONFIG, topic) : undefined,
        },
        direct,
      ),
      ...brokerHandlers({
        routes,
        direct,
        clock: host.clock,
        holderOf: (brokerName) => parseHolder(kv.get(RAFT_GROUPS_NAMESPACE, brokerName)),
        orderTopicConfs: () =>
          settings.returnOrderTopicConfigToBroker ? kv.list(ORDER_TOPIC_CONFIG) : undefined,
        log,
        refusalLog: new RateLimitedLog(log, host.clock),
        sendToPeer,
      }),
      ...topicHandlers({ routes, settings, clock: host.clock, log, listedFor }),
      ...kvHandlers(kv),
      ...configHandlers({
        config,
        mayChangeConfig,
        keepSettings: (content) => this.#saveSettings(content),
        log,
        startOnly: this.#options.startOnly,
      }),
    }
  }

  /** Whether this NameServer seems cut off from the cluster: it has only Raft groups, and none has a leader. */
  get isIsolated(): boolean {
    return this.#routes.kept.isIsolated(this.#options.host.clock.monoMs())
  }

  /** Removes the brokers that registered over a closed connection (`Peer.id`). */
  connectionClosed(peerId: number): void {
    this.#logRemoved(this.#routes.connectionClosed(peerId), 'broker removed: its connection was closed')
  }

  /** Stops checking for inactive brokers, and waits for pending file writes. */
  async stop(): Promise<void> {
    this.#scanTimer?.cancel()
    this.#scanTimer = undefined
    await Promise.all([this.kv.settled(), this.#keptFile?.stop()])
  }

  #saveSettings(content: object): void {
    const { host, settingsPath } = this.#options
    if (settingsPath === undefined) return
    makeDirectory(host.disk, dirname(settingsPath))
    NAMESRV_SETTINGS_FILE.at(host.disk, settingsPath).replaceSync(content)
  }

  #isReady(): boolean {
    const { needWaitForService, waitSecondsForService } = this.#config.values
    if (this.#options.hasOwnBrokers) return true
    const upMs = this.#options.host.clock.monoMs() - this.#startedMs
    return !needWaitForService || upMs >= waitSecondsForService * 1000
  }

  #isStarting(): boolean {
    const routes = this.#routes
    if (this.#options.host.clock.monoMs() - this.#startedMs >= STARTUP_GRACE_MS) return false
    const restored = this.#keptFile?.restored ?? []
    const hasRegistered = (name: string): boolean => [...routes.membersOf(name)].some(hasAllTopics)
    return restored.length === 0 ? routes.kept.hasBrokerReregistered : !restored.every(hasRegistered)
  }

  #scanLater(): void {
    const { clock } = this.#options.host
    const intervalMs = this.#config.values.scanNotActiveBrokerInterval
    const dueMs = clock.monoMs() + intervalMs
    this.#scanTimer = clock.after(intervalMs, () => {
      const nowMs = clock.monoMs()
      // Skip a late check: the process was suspended, and must first read the heartbeats that arrived meanwhile.
      if (nowMs - dueMs <= intervalMs)
        this.#logRemoved(this.#routes.expire(nowMs), 'broker removed: it sent no heartbeat')
      this.#scanLater()
    })
  }

  /** Frees the routes of removed brokers. */
  async #sweep(): Promise<void> {
    if (this.#isSweeping) return
    this.#isSweeping = true
    const slices = new WorkSlices(this.#options.host.clock)
    do await slices.pause()
    while (this.#scanTimer && !this.#routes.sweep())
    this.#isSweeping = false
  }

  #logRemoved(removed: readonly BrokerAddress[], why: string): void {
    for (const address of removed) this.#options.host.log.warn(address, why)
  }
}

const rejectSendToPeer: SendToPeer = async () => {
  throw new MqError('connectionLost', 'requests to brokers are not supported here')
}
