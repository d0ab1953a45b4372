import { MqError, messageOf } from '../../base/errors.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { firstFew } from '../../base/written/first-few.ts'
import type { Broker } from '../../broker/broker.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import { DISPUTES, disputeKey } from '../../protocol/catalogue/disputes.ts'
import {
  ADD_READERS,
  type DrainCall,
  GET_CONSUMER_GROUPS,
  GET_COPY_PROGRESS,
  GET_REMAINING_DATA,
} from '../../protocol/catalogue/drain-calls.ts'
import { GROUPS, type GroupEntry } from '../../protocol/catalogue/groups.ts'
import { planOf } from '../../protocol/catalogue/slot-plan.ts'
import { shareOf, TOPICS, type TopicEntry } from '../../protocol/catalogue/topics.ts'
import { DEFAULT_VHOST, DEFAULT_VHOST_DISPUTE, groupOfVhost } from '../../protocol/catalogue/vhosts.ts'
import { nameKeeper } from '../adoption/keeper-change.ts'
import type { CatalogueParticipant } from '../catalogue/participant.ts'
import { countSentence } from './sentences.ts'

/** Number of topics per catalogue commit. Each needs up to three writes. */
export const BATCH_COUNT = 300

const REQUEST_TIMEOUT_MS = 20_000

/** What the catalogue keeper knows and requests while it drains or removes a group. */
export class DrainView {
  readonly catalogue: Broker['catalogue']
  readonly host: Broker['host']
  readonly #participant: CatalogueParticipant

  constructor(participant: CatalogueParticipant) {
    this.#participant = participant
    this.catalogue = participant.broker.catalogue
    this.host = participant.broker.host
  }

  /** Names the kind of clients that pin topics to their broker group, for use in error messages. */
  get pinningClients(): string {
    return this.#participant.broker.definitions.pinningClients
  }

  async ask<Call extends object, Result>(
    group: string,
    order: DrainCall<Call, Result>,
    call: Call,
  ): Promise<Result> {
    try {
      return await this.#participant.groups.call(
        group,
        order,
        { ...call, revision: this.catalogue.applied },
        REQUEST_TIMEOUT_MS,
      )
    } catch (cause) {
      throw new MqError('busy', `a request to ${group} has failed: ${messageOf(cause)}`, { cause })
    }
  }

  /** Returns a broker group's catalogue entry. @throws MqError notFound */
  entryOf(group: string): GroupEntry {
    const entry = this.catalogue.get(GROUPS, group)
    if (entry) return entry
    const names = Array.from(this.catalogue.all(GROUPS), ([name]) => name).sort()
    throw new MqError('notFound', `the catalogue has no broker group ${group}. It has: ${names.join(', ')}`)
  }

  /**
   * Returns the active groups that can replace a group: only the running ones, if any of those takes topics.
   * @throws MqError refused if no group takes topics
   */
  async replacementGroupsOf(group: string): Promise<[string, GroupEntry][]> {
    const active = (await this.#participant.overview()).groups.filter(
      ({ name, state }) => name !== group && state === 'active',
    )
    const heirs = [active.filter(({ liveness }) => liveness === 'live'), active].find((list) =>
      list.some(({ takesTopics }) => takesTopics),
    )
    if (heirs) return heirs.map((each) => [each.name, each])
    throw new MqError(
      'refused',
      `no other broker group can take the topics of ${group}. Run ternmq cluster add-group first`,
    )
  }

  /** Chooses the next catalogue keeper. Prefers a Raft group, and then one without topics. */
  async nextKeeper(group: string): Promise<string> {
    const rank = ([, { isRaft, takesTopics }]: [string, GroupEntry]): number =>
      (isRaft ? 0 : 2) + Number(takesTopics)
    return (await this.replacementGroupsOf(group)).reduce((best, each) =>
      rank(each) < rank(best) ? each : best,
    )[0]
  }

  /** Returns the edit that hands the catalogue to another group, if `group` is the keeper. */
  async handOver(group: string): Promise<((draft: CatalogueDraft) => void) | undefined> {
    if (group !== this.catalogue.group) return undefined
    const keeper = await this.nextKeeper(group)
    // Check that the next keeper runs and has the current catalogue.
    await this.ask(keeper, GET_COPY_PROGRESS, { group })
    return (draft) => nameKeeper(draft, keeper)
  }

  /** Returns the topics with queues on a group, except those in conflict. */
  async topicsOn(
    group: string,
    isMeant: (entry: TopicEntry, topic: string) => boolean,
    countMax = Number.POSITIVE_INFINITY,
  ): Promise<string[]> {
    const slices = new WorkSlices(this.host.clock, 4096)
    const found: string[] = []
    for (const [topic, entry] of this.catalogue.all(TOPICS)) {
      const isFound =
        shareOf(entry, group) &&
        !this.catalogue.get(DISPUTES, disputeKey(TOPICS.name, topic)) &&
        isMeant(entry, topic)
      if (isFound && found.push(topic) >= countMax) break
      if (slices.isDue()) await slices.pause()
    }
    return found
  }

  /** Registers the consumer groups of these topics at another broker group. */
  async copyConsumerGroups(from: string, to: string, topics: readonly string[]): Promise<void> {
    for (let at = 0; at < topics.length; at += BATCH_COUNT) {
      const readers = await this.ask(from, GET_CONSUMER_GROUPS, {
        topics: topics.slice(at, at + BATCH_COUNT),
      })
      await this.ask(to, ADD_READERS, readers)
    }
  }

  /**
   * Registers at a broker group the consumer groups that read its topics only at other groups, so that its messages
   * wait for them.
   */
  async gatherConsumerGroups(group: string): Promise<void> {
    const shared = new Map<string, string[]>()
    for (const topic of await this.topicsOn(group, ({ shares }) => shares.length > 1))
      for (const share of this.catalogue.get(TOPICS, topic)?.shares ?? [])
        if (!shared.get(share.group)?.push(topic)) shared.set(share.group, [topic])
    for (const [other, topics] of shared)
      if (this.catalogue.get(GROUPS, other)?.state === 'active')
        await this.copyConsumerGroups(other, group, topics)
  }

  /**
   * Describes what a group still has to deliver. Counts outboxes first, because messages move from them to the group.
   */
  async remainsOf(group: string, quietMs: number): Promise<string[]> {
    const { catalogue } = this
    const homes = new Set([
      groupOfVhost(catalogue, DEFAULT_VHOST) ?? group,
      ...(catalogue.get(DISPUTES, DEFAULT_VHOST_DISPUTE)?.groups ?? []),
    ])
    const copies = await Promise.all([...homes].map((home) => this.ask(home, GET_COPY_PROGRESS, { group })))
    const { remains } = await this.ask(group, GET_REMAINING_DATA, {
      feeds: copies.flatMap(({ feeds }) => feeds),
      quietMs,
    })
    const outboxed = copies.reduce((sum, each) => sum + each.outboxed, 0)
    return [
      ...remains,
      ...countSentence(`messages in outboxes for ${group}`, outboxed, 'Wait until they are copied'),
      ...this.#slotsOf(group),
    ]
  }

  /** Describes the Kafka coordinator slots that other groups must still fetch. Empty if there is no such group. */
  #slotsOf(group: string): string[] {
    const plan = planOf(this.catalogue)
    const { moving = 0, owned = 0 } = plan.countsOf(group) ?? {}
    const heirs = plan.eligibleGroups
      .flatMap((number) => plan.names.get(number) ?? [])
      .filter((name) => name !== group)
    return countSentence(
      `coordinator slots of ${this.pinningClients}`,
      heirs.length > 0 ? owned || moving : 0,
      `A drain moves them to ${firstFew(heirs).join(', ')}, which must run`,
    )
  }
}

export function setState(draft: CatalogueDraft, group: string, state: GroupEntry['state']): void {
  const entry = draft.get(GROUPS, group)
  if (entry) draft.set(GROUPS, group, { ...entry, state })
}

/** A catalogue edit for one batch of items. Undefined if nothing is left to do. */
export type BatchEdit = ((draft: CatalogueDraft) => void) | undefined

export function nextBatchEdit<Item>(
  items: readonly Item[],
  edit: (draft: CatalogueDraft, item: Item) => void,
): BatchEdit {
  if (items.length === 0) return undefined
  return (draft) => {
    for (const item of items.slice(0, BATCH_COUNT)) edit(draft, item)
  }
}
