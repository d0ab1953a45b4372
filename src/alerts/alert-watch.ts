import type { BrokerAddress } from '../admin/cluster/servers.ts'
import { summariesSeenBy } from '../admin/reports/broker-summaries.ts'
import { MqError } from '../base/errors.ts'
import type { Clock, Logger } from '../base/host.ts'
import type { Post } from '../base/http-client.ts'
import { STEPS_PER_READING, WorkSlices } from '../base/work-slices.ts'
import { endpointText } from '../base/written/address.ts'
import { GroupReports } from '../broker/admin/reports/group-reports.ts'
import { storeInfo } from '../broker/admin/runtime-info.ts'
import type { Broker } from '../broker/broker.ts'
import type { AlertTable } from '../broker/tables/alerts/alert-table.ts'
import type { AlertCounts } from '../broker/tables/alerts/alerting.ts'
import type { AlertList } from '../protocol/body/alerts.ts'
import { AlertBook, type AlertRules } from './alert-book.ts'
import { logNotices } from './alert-log.ts'
import type { AlertSettings } from './alert-settings.ts'
import { ownReadings, replicaReadings } from './broker-readings.ts'
import { catalogueReadings } from './catalogue-readings.ts'
import { GROUP_KINDS, groupReadings } from './group-readings.ts'
import { IgnoredAlerts } from './ignored-alerts.ts'
import { endOf, type Notice, type Origin, startOf } from './notice.ts'
import { Outbox } from './outbox.ts'
import type { AlertFeature, Reading } from './reading.ts'
import { Webhook } from './webhook.ts'
import { formatOf } from './webhook-formats.ts'

export interface WatchParts {
  readonly clock: Clock
  readonly log: Logger
  readonly post: Post
  /** Changes at run time are visible in it. */
  readonly config: AlertSettings & { readonly brokerClusterName: string; readonly brokerName: string }
  /** Undefined while the broker starts, or starts again. */
  readonly broker: () => Broker | undefined
}

/**
 * Checks the broker of this process for problems, and reports them. Each broker watches its own store. Only a
 * master or leader watches groups, queues and replicas.
 */
export class AlertWatch {
  readonly #parts: WatchParts
  readonly #origin: Origin
  readonly #webhook: Webhook | undefined
  readonly #outbox: Outbox | undefined
  /** A broker that starts again has new tables. A follower's tables change without its book, so it has none. */
  readonly #books = new WeakMap<AlertTable, AlertBook>()
  /** Tables with changes that their Raft group has not committed, and the latest wait for that. */
  readonly #uncommitted = new WeakMap<AlertTable, object>()
  /** Of the check that is under way. */
  readonly #notices: Notice[] = []
  #isTesting = false
  #isStopped = false

  constructor(parts: WatchParts) {
    const { clock, config, log, post } = parts
    this.#parts = parts
    this.#origin = { cluster: config.brokerClusterName, broker: config.brokerName }
    if (config.alertWebhookUrl === '') return
    const url = new URL(config.alertWebhookUrl)
    this.#webhook = new Webhook({ clock, url, format: formatOf(config.alertFormat, url), post })
    this.#outbox = new Outbox({
      ...{ clock, log, origin: this.#origin, webhook: this.#webhook },
      tables: () => this.#tables,
      isCommitted: (table) => !this.#uncommitted.has(table),
    })
  }

  get deliveries(): Omit<AlertCounts, 'open'> {
    const [waiting, dropped] = [this.#outbox?.count ?? 0, this.#outbox?.droppedCount ?? 0]
    return { waiting, dropped, failedDeliveries: this.#webhook?.failedCount ?? 0 }
  }

  list(countMax: number): AlertList {
    const [open, webhook] = [this.#tables.flatMap((table) => table.open), this.#webhook]
    const alerts = open.slice(0, countMax)
    return { alerts, count: open.length, hasWebhook: webhook !== undefined, failure: webhook?.failure }
  }

  /** See `Alerting`. */
  async test(): Promise<string | undefined> {
    const { clock, log } = this.#parts
    if (!this.#webhook)
      throw new MqError(
        'invalidParameter',
        'this broker has no webhook: set alertWebhookUrl in its file or environment, and restart it',
      )
    if (this.#isTesting || this.#isStopped)
      throw new MqError('busy', 'another test alert is under way, or the broker stops. Try again')
    const broker = this.#parts.broker()
    const subject = broker ? addressOf(broker).address : this.#origin.broker
    const finding = `This is a test alert from ${subject}. Nothing is wrong.`
    const about = { kind: 'test', subject, finding, command: 'ternmq broker alerts' }
    const notice = startOf(
      { ...about, severity: 'warning', sinceMs: clock.nowMs(), isSent: false },
      this.#origin,
    )
    logNotices(log, [notice])
    this.#isTesting = true
    return this.#webhook.send([notice]).finally(() => {
      this.#isTesting = false
    })
  }

  /** Reads all subjects once. Only one check may run at a time. */
  async check(): Promise<void> {
    const { config, log } = this.#parts
    const broker = this.#parts.broker()
    const status = broker?.replication?.status()
    if (!broker || !status || this.#isStopped) return
    const rules = { afterMs: config.alertAfterMs, ignored: new IgnoredAlerts(config.alertIgnore) }
    try {
      const { all, self } = summariesSeenBy({ ...addressOf(broker), status, failure: '' }, storeInfo(broker))
      const own = this.#bookOf(broker.ownAlerts)
      for (const reading of ownReadings(self, config, own.table.open)) own.take(reading, rules)
      Array.from(own.finish(rules))
      if (status.role === 'SLAVE') return
      const shared = this.#bookOf(broker.alerts)
      // a leader without a majority knows nothing about the others, and is about to step down
      if (!self.isMaster) return
      for (const reading of replicaReadings(all, shared.table.open)) shared.take(reading, rules)
      await this.#checkShared(broker, shared, rules)
    } finally {
      logNotices(log, this.#notices.splice(0))
      if (!this.#isStopped) this.#deliver()
    }
  }

  /** Changes no table after it has resolved. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#outbox?.stop()
  }

  /** The tables that this process may change now. */
  get #tables(): AlertTable[] {
    const broker = this.#parts.broker()
    if (!broker) return []
    return broker.replication?.status().role === 'SLAVE'
      ? [broker.ownAlerts]
      : [broker.ownAlerts, broker.alerts]
  }

  #bookOf(table: AlertTable): AlertBook {
    const book =
      this.#books.get(table) ??
      new AlertBook(table, this.#parts.clock, (alert) => {
        this.#notices.push(endOf(alert, this.#origin) ?? startOf(alert, this.#origin))
        if (!table.isOwn) this.#uncommitted.set(table, {})
      })
    this.#books.set(table, book)
    return book
  }

  async #checkShared(broker: Broker, book: AlertBook, rules: AlertRules): Promise<void> {
    const { clock, config } = this.#parts
    const slices = new WorkSlices(clock)
    // a leader that steps down replaces its broker
    const isOver = (): boolean => this.#isStopped || this.#parts.broker() !== broker
    for await (const readings of sharedReadings(broker, config, rules)) {
      if (slices.isDue(STEPS_PER_READING)) await slices.pause()
      if (isOver()) return
      for (const reading of readings) book.take(reading, rules)
    }
    const ending = book.finish(rules)
    while (!isOver() && !ending.next().done) if (slices.isDue(STEPS_PER_READING)) await slices.pause()
  }

  #deliver(): void {
    const outbox = this.#outbox
    if (!outbox) {
      for (const table of this.#tables)
        for (const [number, { end }] of table.all) if (end) table.delete(number)
      return
    }
    const broker = this.#parts.broker()
    const wait = broker && this.#uncommitted.get(broker.alerts)
    if (broker && wait)
      void Promise.resolve(broker.replication?.committed?.()).then(() => {
        if (this.#uncommitted.get(broker.alerts) === wait) this.#uncommitted.delete(broker.alerts)
        outbox.wake()
      })
    // the own alerts must not wait for a group that commits nothing
    outbox.wake()
  }
}

/** The readings of one group or queue at a time, and then those of the cluster. */
async function* sharedReadings(
  broker: Broker,
  config: AlertSettings,
  { ignored }: AlertRules,
): AsyncGenerator<readonly Reading[]> {
  const address = addressOf(broker)
  const isWatched = (group: string): boolean => GROUP_KINDS.some((kind) => !ignored.has(kind, group))
  for await (const report of GroupReports.of(broker).each(isWatched))
    yield groupReadings(address, report, config)
  const features: readonly AlertFeature[] = broker.features
  for (const feature of features) if (feature.alertReadings) yield* feature.alertReadings(config)
  yield await catalogueReadings(broker.catalogue, broker.alerts.open)
}

function addressOf({ role, settings }: Broker): BrokerAddress {
  const { advertised, brokerClusterName: cluster, brokerName } = settings
  const { brokerId } = role
  return { cluster, brokerName, brokerId, address: endpointText(advertised) }
}
