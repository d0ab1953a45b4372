import { nameOfLoginKey } from '../../../auth/identity.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import type { ConnectedClient } from './connected-client.ts'
import type { DeliveryParts } from './delivery/delivery-parts.ts'
import { hasRetain, identifierOf, NO_LOCAL, qosOf } from './types/options.ts'
import type { RetainedBranch, SessionReport, ShareReport, SubscriptionReport } from './types/reports.ts'
import type { Wills } from './wills.ts'

interface SessionReportsParts extends DeliveryParts {
  readonly clients: ReadonlyMap<string, ConnectedClient>
  readonly wills: Wills
}

/** Reports on MQTT sessions for the admin tools. Lists are unordered, and can be read over many turns. */
export class SessionReports {
  readonly #parts: SessionReportsParts

  constructor(parts: SessionReportsParts) {
    this.#parts = parts
  }

  *ids(): Generator<string> {
    for (const { name } of this.#parts.table.all()) yield name
  }

  session(clientId: string): SessionReport | undefined {
    const { backlogs, clients, engine, table, wills } = this.#parts
    const session = table.find(clientId)
    const client = clients.get(clientId)
    if (!session) return undefined
    return {
      clientId,
      user: nameOfLoginKey(session.user),
      link: client?.link.facts(),
      sinceMs: session.sinceMs + engine.state.shiftMs,
      expirySeconds: session.expirySeconds,
      subscriptionCount: session.subscriptionCount,
      backlog: backlogs.countOf(session),
      backlogBytes: backlogs.find(session)?.lists()[0]?.bytes ?? 0,
      inFlight: client?.inFlight ?? 0,
      inPerSecond: client?.inRate?.perSecond ?? 0,
      outPerSecond: client?.outRate?.perSecond ?? 0,
      dropped: session.dropped,
      takeovers: client?.takeovers?.count,
      takenFrom: client?.takeovers?.address,
      hasWill: wills.has(clientId),
    }
  }

  *subscriptions(clientId: string): Generator<SubscriptionReport> {
    for (const { grant, name } of this.#parts.table.find(clientId)?.subscriptions() ?? []) {
      const flags = { isNoLocal: (grant & NO_LOCAL) !== 0, keepsRetain: hasRetain(grant) }
      yield { filter: name, qos: qosOf(grant), identifier: identifierOf(grant), ...flags }
    }
  }

  *shares(): Generator<ShareReport> {
    const { backlogs, table } = this.#parts
    for (const share of table.filters.shares.values()) {
      const connected = [...share.members].filter(({ owner }) => owner.outlet).length
      yield { filter: share.name, members: share.members.size, connected, backlog: backlogs.countOf(share) }
    }
  }

  /** Lists the topic levels with retained messages directly below `above`, or the first levels. */
  *branches(above: string | undefined): Generator<RetainedBranch> {
    const { tree } = this.#parts.retained
    for (const { count, name } of tree.branches(above))
      yield { name, count, bytes: tree.get(name)?.bytes ?? 0 }
  }

  /** Lists the retained topic names that match a filter. Yields undefined for each step without a match. */
  *retainedNames(filter: string): Generator<string | undefined> {
    for (const entry of this.#parts.retained.tree.matching(filter)) yield entry?.name
  }

  /** Whether a retained message is the record of a log topic. */
  isRetainedRecord(name: string): boolean {
    return this.#parts.retained.tree.get(name)?.isRecord === true
  }

  /**
   * Reads a retained message, with its QoS in `queueData`.
   * @throws AwaitsRepair; the disk's error
   */
  async retained(name: string): Promise<QueueMessage | undefined> {
    const { engine, retained } = this.#parts
    const entry = retained.tree.get(name)
    if (!entry) return undefined
    if (entry.id >= engine.readableEnd) await engine.stored()
    const message =
      entry.id < 0 ? retained.announced.get(name)?.copy() : await engine.reader().copyOf(entry.id)
    return message && Object.assign(message, { note: entry.qos })
  }
}
