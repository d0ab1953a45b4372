import type { BrokerAddress } from '../admin/cluster/servers.ts'
import { summariesSeenBy } from '../admin/reports/broker-summaries.ts'
import { MqError } from '../base/errors.ts'
import type { Clock, Logger } from '../base/host.ts'
import type { HttpPost } from '../base/http-client.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../base/work-slices.ts'
import { endpointText } from '../base/written/address.ts'
import { GroupReports } from '../broker/admin/reports/group-reports.ts'
import { storeInfo } from '../broker/admin/runtime-info.ts'
import type { Broker } from '../broker/broker.ts'
import type { AlertTable } from '../broker/tables/alerts/alert-table.ts'
import type { AlertCounts } from '../broker/tables/alerts/alerting.ts'
import type { AlertList } from '../protocol/body/alerts.ts'
import { logNotices } from './alert-log.ts'
import type { AlertSettings } from './alert-settings.ts'
import { type AlertRules, AlertTracker } from './alert-tracker.ts'
import { ownReadings, replicaReadings } from './broker-readings.ts'
import { catalogueReadings } from './catalogue-readings.ts'
import { destinationReadings } from './destination-readings.ts'
import { GROUP_KINDS, groupReadings } from './group-readings.ts'
import { IgnoredAlerts } from './ignored-alerts.ts'
import { type AlertNotice, type AlertOrigin, firingNoticeOf, resolvedNoticeOf } from './notice.ts'
import { Outbox } from './outbox.ts'
import type { AlertFeature, AlertReading } from './reading.ts'
import { Webhook } from './webhook.ts'
import { formatOf } from './webhook-formats.ts'

export interface AlertWatchParts {
  readonly clock: Clock
  readonly log: Logger
  readonly post: HttpPost
  /** The live settings, which reflect changes made at run time. */
  readonly config: AlertSettings & { readonly brokerClusterName: string; readonly brokerName: string }
  /** Returns the current broker. Undefined while the broker starts or restarts. */
  readonly broker: () => Broker | undefined
}

/**
 * Checks this process's broker for problems, and sends alerts. Every broker checks its own store. Only a master or
 * leader checks groups, queues and replicas.
 */
export class AlertWatch {
  readonly #parts: AlertWatchParts
  readonly #origin: AlertOrigin
  readonly #webhook: Webhook | undefined
  readonly #outbox: Outbox | undefined
  /** One `AlertTracker` for each alert table that this broker writes. A broker restart replaces the tables. */
  readonly #trackerByTable = new WeakMap<AlertTable, AlertTracker>()
  /** The alert tables with changes that Raft has not committed yet, each with a token for its latest change. */
  readonly #uncommittedTables = new WeakMap<AlertTable, object>()
  /** The notices that the running check has produced. */
  readonly #notices: AlertNotice[] = []
  #isTesting = false
  #isStopped = false

  constructor(parts: AlertWatchParts) {
    const { clock, config, log, post } = parts
    this.#parts = parts
    this.#origin = { cluster: config.brokerClusterName, broker: config.brokerName }
    if (config.alertWebhookUrl === '') return
    const url = new URL(config.alertWebhookUrl)
    this.#webhook = new Webhook({ clock, url, format: formatOf(config.alertFormat, url), post })
    this.#outbox = new Outbox({
      ...{ clock, log, origin: this.#origin, webhook: this.#webhook },
      tables: () => this.#writableTables,
      isCommitted: (table) => !this.#uncommittedTables.has(table),
    })
  }

  get deliveryCounts(): Omit<AlertCounts, 'open'> {
    const [waiting, dropped] = [this.#outbox?.count ?? 0, this.#outbox?.droppedCount ?? 0]
    return { waiting, dropped, failedDeliveries: this.#webhook?.failedCount ?? 0 }
  }

  list(countMax: number): AlertList {
    const [open, webhook] = [this.#writableTables.flatMap((table) => table.open), this.#webhook]
    const alerts = open.slice(0, countMax)
    return { alerts, count: open.length, hasWebhook: webhook !== undefined, failure: webhook?.failure }
  }

  /** Logs a test alert, and sends it to the webhook without retries. Returns why the delivery failed, if it did. */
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
    const notice = firingNoticeOf(
      { ...about, severity: 'warning', sinceMs: clock.nowMs(), isSent: false },
      this.#origin,
    )
    logNotices(log, [notice])
    this.#isTesting = true
    return this.#webhook.send([notice]).finally(() => {
      this.#isTesting = false
    })
  }

  /** Runs one round of all alert checks. Only one round may run at a time. */
  async check(): Promise<void> {
    const { config, log } = this.#parts
    const broker = this.#parts.broker()
    const status = broker?.replication?.status()
    if (!broker || !status || this.#isStopped) return
    const rules = { afterMs: config.alertAfterMs, ignored: new IgnoredAlerts(config.alertIgnore) }
    try {
      const { all, self } = summariesSeenBy({ ...addressOf(broker), status, failure: '' }, storeInfo(broker))
      const own = this.#trackerOf(broker.ownAlerts)
      for (const reading of ownReadings(self, config, own.table.open)) own.applyReading(reading, rules)
      Array.from(own.finish(rules))
      if (status.role === 'SLAVE') return
      const shared = this.#trackerOf(broker.alerts)
      // Only a master, or a leader that still has its majority, knows enough to run the remaining checks.
      if (!self.isMaster) return
      for (const reading of replicaReadings(all, shared.table.open)) shared.applyReading(reading, rules)
      await this.#checkGroupsAndCluster(broker, shared, rules)
    } finally {
      logNotices(log, this.#notices.splice(0))
      if (!this.#isStopped) this.#deliver()
    }
  }

  /** Stops the checks and deliveries. After this resolves, no alert table is changed. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#outbox?.stop()
  }

  /** The alert tables that this broker may write: its own, and the replicated one unless it is a slave. */
  get #writableTables(): AlertTable[] {
    const broker = this.#parts.broker()
    if (!broker) return []
    return broker.replication?.status().role === 'SLAVE'
      ? [broker.ownAlerts]
      : [broker.ownAlerts, broker.alerts]
  }

  #trackerOf(table: AlertTable): AlertTracker {
    const book =
      this.#trackerByTable.get(table) ??
      new AlertTracker(table, this.#parts.clock, (alert) => {
        this.#notices.push(resolvedNoticeOf(alert, this.#origin) ?? firingNoticeOf(alert, this.#origin))
        if (!table.isOwn) this.#uncommittedTables.set(table, {})
      })
    this.#trackerByTable.set(table, book)
    return book
  }

  async #checkGroupsAndCluster(broker: Broker, book: AlertTracker, rules: AlertRules): Promise<void> {
    const { clock, config } = this.#parts
    const slices = new WorkSlices(clock)
    // Stop if the broker object was replaced, as happens when a leader steps down.
    const isOver = (): boolean => this.#isStopped || this.#parts.broker() !== broker
    for await (const readings of groupAndClusterReadings(broker, config, rules)) {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      if (isOver()) return
      for (const reading of readings) book.applyReading(reading, rules)
    }
    const ending = book.finish(rules)
    while (!isOver() && !ending.next().done) if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
  }

  #deliver(): void {
    const outbox = this.#outbox
    if (!outbox) {
      for (const table of this.#writableTables)
        for (const [number, { end }] of table.all) if (end) table.delete(number)
      return
    }
    const broker = this.#parts.broker()
    const wait = broker && this.#uncommittedTables.get(broker.alerts)
    if (broker && wait)
      void Promise.resolve(broker.replication?.committed?.()).then(() => {
        if (this.#uncommittedTables.get(broker.alerts) === wait) this.#uncommittedTables.delete(broker.alerts)
        outbox.startDelivery()
      })
    // Deliver the alerts about this broker now, because a Raft group without a majority would never commit them.
    outbox.startDelivery()
  }
}

/** Yields the health check results for one consumer group or queue at a time, and then those for the cluster. */
async function* groupAndClusterReadings(
  broker: Broker,
  config: AlertSettings,
  { ignored }: AlertRules,
): AsyncGenerator<readonly AlertReading[]> {
  const address = addressOf(broker)
  const isWatched = (group: string): boolean => GROUP_KINDS.some((kind) => !ignored.has(kind, group))
  for await (const report of GroupReports.of(broker).each(isWatched))
    yield groupReadings(address, report, config)
  const features: readonly AlertFeature[] = broker.features
  for (const feature of features) if (feature.alertReadings) yield* feature.alertReadings(config)
  yield await destinationReadings(broker)
  yield await catalogueReadings(broker.catalogue, broker.alerts.open)
}

function addressOf({ role, settings }: Broker): BrokerAddress {
  const { advertised, brokerClusterName: cluster, brokerName } = settings
  const { brokerId } = role
  return { cluster, brokerName, brokerId, address: endpointText(advertised) }
}
