import { HeapBudget } from '../../../base/heap-budget.ts'
import type { Clock } from '../../../base/host.ts'
import type { Steps } from '../../../base/steps.ts'
import {
  consumerOffsetsJson,
  decodeOffsetExtensions,
  type GroupOffsets,
  type OffsetExtensions,
  type OffsetList,
  type PopRange,
  readQueueOffsets,
} from '../../../protocol/body/consumer-offsets-body.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import {
  DATA_VERSION_ZERO,
  type DataVersion,
  nextDataVersion,
  readDataVersion,
} from '../../../protocol/model/data-version.ts'
import type { SubscriptionData } from '../../../protocol/model/subscription-data.ts'
import { QueueTraffic } from '../../tables/counts/queue-traffic.ts'
import type { Traffic } from '../../tables/counts/traffic.ts'
import type { LargeMetadataTable } from '../../tables/metadata/metadata.ts'
import { FilterHistory } from '../clients/filter-history.ts'
import type { OffsetMetadata } from './offset-metadata.ts'
import { type PositionCount, QueueActivity } from './queue-activity.ts'
import { ResetCounts } from './reset-counts.ts'
import { StateIndex } from './state-index.ts'

/** Estimated memory for the offsets and counters of one group in a topic with a few queues. */
const STATE_BYTES = 1536

/** Estimated memory for a member's position in a queue without an offset. */
const POSITION_BYTES = 144

/** Maximum size of a commit's journal line, without the topic and group names. */
const LINE_NUMBERS_BYTES = 80

const NO_OFFSET = -1

interface CommitListener {
  /** Called before a commit lowers the offset of a queue. */
  rewinding(offsets: GroupTopicState, queueId: number): void
  committed(offsets: GroupTopicState, queueId: number): void
}

/**
 * State of one group in one topic. Hot paths keep a reference: the object stays the same until the
 * group or topic is deleted.
 */
export class GroupTopicState {
  readonly group: string
  readonly topic: string
  isDeleted = false
  /** Number of first commits and offset rewinds since startup. Only losing such a commit can skip messages. */
  startCount = 0
  /** The subscription that the group sends with its pulls and pops, instead of in heartbeats. */
  implicitSubscription: Pick<SubscriptionData, 'expressionType' | 'subString' | 'subVersion'> | undefined
  /** Traffic counters for the messages that the group has fetched. */
  readonly gets = new QueueTraffic()
  readonly activity: QueueActivity
  readonly filters = new FilterHistory()
  /** Traffic counters for messages that the group sent back for a retry. Undefined if there were none. */
  backs: Traffic | undefined
  /** Messages that became dead letters. Undefined if there were none. */
  deadLetters: Traffic | undefined
  /** Acknowledged pops, and check points of pops. Undefined if there were none. */
  acks: Traffic | undefined
  checkPoints: Traffic | undefined
  /** Range in which the group holds popped messages, by queue id. Used by recovery if the revive log is damaged. */
  popRanges: Map<number, PopRange> | undefined
  /** The group's highest offset before it was moved back, by queue id. A journal replay derives unsaved ones. */
  rewinds: Map<number, number> | undefined
  /** Number of messages that pulls delivered again, for example after a rebalance (apache/rocketmq#2837). */
  redeliveredCount = 0
  /** Number of pulls with an offset outside the queue (apache/rocketmq#351). */
  outOfRangeCount = 0
  /** Collects the ids of queues whose offset changes. Set by `UnreadQueues`, so that pops can skip empty queues. */
  changedQueues: Set<number> | undefined
  /**
   * Offset of the last pull, by queue id. The client is processing the messages between the
   * committed offset and this one.
   */
  readonly #lastPullOffsets: number[] = []
  /** End offset of the delivered messages, by queue id. */
  readonly #deliveredEnds: number[] = []
  /** Lowest offset that the group has read, by queue id. */
  #lowestReadOffsets: Map<number, number> | undefined
  #offsets: number[] = []
  /** Cached result of `snapshot`, until the next change. It shares the array `#offsets` (copy on write). */
  #snapshot: GroupOffsets | undefined
  readonly #listener: CommitListener | undefined

  constructor(group: string, topic: string, listener?: CommitListener, positions?: PositionCount) {
    this.activity = new QueueActivity(positions)
    this.group = group
    this.topic = topic
    this.#listener = listener
  }

  /** Next offset to consume, by queue id. `NO_OFFSET` or a hole if none was committed. */
  get offsets(): readonly number[] {
    return this.#offsets
  }

  /** Whether the group has an offset in the topic, or a member that reads it without one. */
  get hasBegun(): boolean {
    return this.#offsets.length > 0 || this.activity.hasPositions
  }

  /** Returns the current offsets. Later commits do not change the result. */
  snapshot(): GroupOffsets {
    this.#snapshot ??= { group: this.group, topic: this.topic, offsets: this.#offsets }
    return this.#snapshot
  }

  /** Stores an offset without a line in the journal. */
  set(queueId: number, offset: number): void {
    const highest = Math.max(this.#offsets[queueId] ?? 0, this.rewoundFrom(queueId))
    if (highest > Math.max(offset, 0)) {
      this.rewinds ??= new Map()
      this.rewinds.set(queueId, highest)
    } else this.rewinds?.delete(queueId)
    if (this.#snapshot) this.#offsets = this.#offsets.slice()
    this.#snapshot = undefined
    putOffset(this.#offsets, queueId, offset)
    this.activity.forgetPosition(queueId)
  }

  /** Replaces all offsets, and forgets the pop ranges and rewinds, without a line in the journal. */
  replace(offsets: number[]): void {
    this.#offsets = offsets
    this.#snapshot = undefined
    this.popRanges = undefined
    this.rewinds = undefined
    this.changedQueues = undefined
  }

  /** @returns undefined if the group has not committed an offset in this queue */
  get(queueId: number): number | undefined {
    const offset = this.#offsets[queueId] ?? NO_OFFSET
    return offset === NO_OFFSET ? undefined : offset
  }

  /** Records the offset of a pull. */
  recordPull(queueId: number, offset: number): void {
    const before = this.#lastPullOffsets[queueId] ?? NO_OFFSET
    if (before === NO_OFFSET || offset < before) this.recordReadStart(queueId, offset)
    while (this.#lastPullOffsets.length < queueId) this.#lastPullOffsets.push(NO_OFFSET)
    this.#lastPullOffsets[queueId] = offset
  }

  /** Called when the group starts to read a queue, or goes back in it. */
  recordReadStart(queueId: number, offset: number): void {
    this.filters.offsetRewound(queueId, offset)
    const began = this.lowestReadOffset(queueId)
    if (began === undefined ? this.get(queueId) !== undefined : began <= offset) return
    this.#lowestReadOffsets ??= new Map()
    this.#lowestReadOffsets.set(queueId, offset)
  }

  /** Returns the lowest offset that the group has read. Undefined if it began reading before this broker started. */
  lowestReadOffset(queueId: number): number | undefined {
    return this.#lowestReadOffsets?.get(queueId)
  }

  /** Returns the offset of the group's last pull. 0 if it has not pulled since the start. */
  lastPullOffset(queueId: number): number {
    return Math.max(this.#lastPullOffsets[queueId] ?? 0, 0)
  }

  /**
   * Records the delivery of a range of offsets.
   * @returns how many of them were delivered before
   */
  recordDelivery(queueId: number, from: number, end: number): number {
    while (this.#deliveredEnds.length < queueId) this.#deliveredEnds.push(0)
    const before = this.#deliveredEnds[queueId] ?? 0
    this.#deliveredEnds[queueId] = Math.max(before, end)
    return Math.max(Math.min(before, end) - from, 0)
  }

  /** Called when the group was moved to another offset. Later deliveries then do not count as repeated. */
  forgetDelivered(queueId: number): void {
    if (queueId < this.#deliveredEnds.length) this.#deliveredEnds[queueId] = 0
  }

  /** Stores an offset. It may be lower than the previous one, because clients rewind by committing a lower offset. */
  commit(queueId: number, offset: number): void {
    const before = this.#offsets[queueId]
    if (before === offset) return
    if (offset < (before ?? NO_OFFSET)) this.#listener?.rewinding(this, queueId)
    if (before === undefined || before === NO_OFFSET || offset < before) this.startCount++
    this.set(queueId, offset)
    this.changedQueues?.add(queueId)
    this.#listener?.committed(this, queueId)
  }

  /** Returns the highest offset that the group had before a rewind; 0 once the group has reached it again. */
  rewoundFrom(queueId: number): number {
    return this.rewinds?.get(queueId) ?? 0
  }

  /**
   * Sets a range of `popRanges`. Undefined if the group holds no messages of the queue. The change
   * is written to the journal with the next commit.
   */
  setPopRange(queueId: number, range: PopRange | undefined): void {
    setPopRange(this, queueId, range)
    this.#listener?.committed(this, queueId)
  }
}

/**
 * Consumer offsets of all groups, as in RocketMQ's ConsumerOffsetManager and consumerOffset.json. Commits are written
 * to the journal before the responses of the turn are sent. Of a queue's commits in one turn, only the last one and
 * each one before a rewind are written.
 */
export class ConsumerOffsets implements LargeMetadataTable {
  readonly fileName = 'consumerOffset.json'
  readonly about = 'committed offsets'
  readonly journalKind = 'o'
  readonly syncsAtOnce = false
  /** The metadata strings of commits. Set by a protocol whose commits have them, such as Kafka. */
  metadata: OffsetMetadata | undefined
  onChange: (text: string) => void = () => undefined
  dataVersion: DataVersion = DATA_VERSION_ZERO
  readonly #clock: Clock
  readonly #memory: HeapBudget
  readonly #addWork: (callback: () => void) => void
  /** The state of each group in each topic, by `topic@group`. */
  readonly #offsets = new Map<string, GroupTopicState>()
  readonly #byGroup = new StateIndex<GroupTopicState>()
  readonly #byTopic = new StateIndex<GroupTopicState>()
  /** Caches the last state that `of` has found, to avoid building its key again. */
  #lastFoundState: GroupTopicState | undefined
  /** Queues with commits in this turn. */
  #committed = new Map<GroupTopicState, Set<number>>()
  /** Maximum size of the journal lines that the commits of this turn will need. */
  pendingBytes = 0
  /**
   * Pending resets by an admin, by `topic@group` and queue id. The next pull of the queue returns
   * the new offset (server-side reset).
   */
  readonly #pendingResets = new Map<string, Map<number, number>>()
  readonly #resetCounts = new ResetCounts()
  readonly #positions: PositionCount = { count: 0, hasRoom: () => !this.#memory.isScarce }

  /** @param addWork runs a callback in this turn, before any response is sent */
  constructor(clock: Clock, addWork: (callback: () => void) => void, memory: HeapBudget = new HeapBudget()) {
    this.#memory = memory
    this.#clock = clock
    this.#addWork = addWork
  }

  /** Returns the state of a group in a topic. Creates it if necessary. */
  of(group: string, topic: string): GroupTopicState {
    const last = this.#lastFoundState
    if (last && last.group === group && last.topic === topic && !last.isDeleted) return last
    const key = keyOf(topic, group)
    this.#lastFoundState = this.#offsets.get(key)
    if (this.#lastFoundState) return this.#lastFoundState
    const offsets = new GroupTopicState(group, topic, this.#listener, this.#positions)
    this.#offsets.set(key, offsets)
    this.#byGroup.add(offsets.group, offsets)
    this.#byTopic.add(offsets.topic, offsets)
    return offsets
  }

  /** Returns a group's state in a topic, creating it if the memory budget allows. @throws MqError outOfMemory */
  forClientRequest(group: string, topic: string): GroupTopicState {
    const last = this.#lastFoundState
    if (!last || last.group !== group || last.topic !== topic || last.isDeleted) {
      this.#lastFoundState = this.find(group, topic)
      // Count the state as transient memory, so that a first commit in a topic works even when memory is short.
      if (!this.#lastFoundState) this.#memory.admit('groups', STATE_BYTES, { isTransient: true })
    }
    return this.of(group, topic)
  }

  get memoryBytes(): number {
    return this.#offsets.size * STATE_BYTES + this.#positions.count * POSITION_BYTES
  }

  /** Returns the state of a group in a topic, or undefined if there is none. */
  find(group: string, topic: string): GroupTopicState | undefined {
    return this.#offsets.get(keyOf(topic, group))
  }

  /** Returns the states of all groups in all topics. */
  all(): Iterable<GroupTopicState> {
    return this.#offsets.values()
  }

  /** Returns the topics in which a group has offsets. */
  topicsOf(group: string): string[] {
    return [...this.#byGroup.of(group)].filter((each) => each.offsets.length > 0).map(({ topic }) => topic)
  }

  /** Returns the groups that have offsets in a topic. */
  groupsOf(topic: string): string[] {
    return [...this.#byTopic.of(topic)].filter((each) => each.offsets.length > 0).map(({ group }) => group)
  }

  /** The states of all groups in a topic, also those without offsets. */
  statesOf(topic: string): Iterable<GroupTopicState> {
    return this.#byTopic.of(topic)
  }

  /** The states of a group in all topics, also those without offsets. */
  statesOfGroup(group: string): Iterable<GroupTopicState> {
    return this.#byGroup.of(group)
  }

  /** Frees a group's state in a topic if it has no offsets. Such a state is in no file, so nothing is written. */
  release(state: GroupTopicState): void {
    this.#forget(keyOf(state.topic, state.group), state)
  }

  /** Deletes the offsets of one group in one topic. */
  delete(offsets: GroupTopicState): void {
    const key = keyOf(offsets.topic, offsets.group)
    this.#forget(key, offsets)
    this.#journalChange(`-${key}`)
  }

  groupDeleted(group: string, isOffsetsToo: boolean): void {
    if (isOffsetsToo) for (const offsets of [...this.#byGroup.of(group)]) this.delete(offsets)
    // Invalidate the group's pending commits at slaves, which would otherwise create the group again.
    this.#countDeletion(keyOf('', group))
  }

  topicDeleted(topic: string): void {
    for (const offsets of [...this.#byTopic.of(topic)]) this.delete(offsets)
    this.#countDeletion(keyOf(topic, ''))
  }

  #countDeletion(key: string): void {
    this.#journalChange(`-${key} ${this.#resetCounts.addForAll(key)}`)
  }

  /** Resets an offset. The group's next pull of the queue returns the new offset, whatever offset it requests. */
  reset(group: string, topic: string, queueId: number, offset: number): void {
    this.of(group, topic).commit(queueId, offset)
    this.of(group, topic).changedQueues?.add(queueId)
    const key = keyOf(topic, group)
    const queues = this.#pendingResets.get(key) ?? new Map<number, number>()
    this.#pendingResets.set(key, queues.set(queueId, offset))
    this.#journalChange(`!${key} ${queueId} ${offset} ${this.#resetCounts.add(key)}`)
  }

  /** Returns a number that grows whenever an admin resets or deletes the group's offsets in the topic. */
  resetCountOf(group: string, topic: string): number {
    return this.#resetCounts.of(keyOf(topic, group))
  }

  /** Deletes a group's offset in a queue, as if it had never committed one. */
  forget(group: string, topic: string, queueId: number): void {
    this.takeReset(group, topic, queueId)
    this.of(group, topic).commit(queueId, NO_OFFSET)
  }

  /** Writes a commit of this turn to the journal at once, so that it precedes the lines that depend on it. */
  journalCommitNow(offsets: GroupTopicState, queueId: number): void {
    if (this.#committed.get(offsets)?.has(queueId)) this.onChange(commitLineOf(offsets, queueId))
  }

  /** Whether a reset is pending for the next pull of the queue. Until then, commits are ignored. */
  hasReset(group: string, topic: string, queueId: number): boolean {
    return this.#pendingResets.size > 0 && this.#pendingResets.get(keyOf(topic, group))?.has(queueId) === true
  }

  /** Removes and returns the pending reset of a queue, if any. */
  takeReset(group: string, topic: string, queueId: number): number | undefined {
    if (this.#pendingResets.size === 0) return undefined
    const queues = this.#pendingResets.get(keyOf(topic, group))
    const offset = queues?.get(queueId)
    if (offset === undefined) return undefined
    this.#removeReset(keyOf(topic, group), queueId)
    this.#journalChange(`.${keyOf(topic, group)} ${queueId}`)
    return offset
  }

  /** Returns a snapshot of all offsets. Later commits do not change it. */
  list(): OffsetList {
    return {
      dataVersion: this.dataVersion,
      entries: [...this.#offsets.values()].map((each) => each.snapshot()),
    }
  }

  *prepare(content: Buffer): Steps<() => void> {
    // Creating the states before the table is replaced is safe: without offsets, they appear in no file or response.
    const loaded = new Map<GroupTopicState, number[]>()
    const fields = yield* JsonFields.ofFileInSteps(content, this.fileName, {
      groupTopicMap: () => undefined,
      offsetTable: (key, value, path) => {
        const offsets: number[] = []
        for (const [queueId, offset] of readQueueOffsets(value, path)) putOffset(offsets, queueId, offset)
        const state = this.#stateOfKey(key)
        if (state) loaded.set(state, offsets)
      },
    })
    const dataVersion = readDataVersion(fields.optionalObject('dataVersion'))
    const own = decodeOffsetExtensions(fields)
    return () => {
      this.#replaceOffsets(loaded)
      this.#pendingResets.clear()
      this.dataVersion = dataVersion
      this.#loadExtraFields(own)
    }
  }

  /** Replaces all offsets but keeps the state objects, because requests refer to them while a slave reloads. */
  #replaceOffsets(loaded: Map<GroupTopicState, number[]>): void {
    loaded.forEach((offsets, state) => {
      if (state.isDeleted) {
        loaded.delete(state)
        // Adding to the map is safe here: the running `forEach` also processes the new entry.
        loaded.set(this.of(state.group, state.topic), offsets)
      } else state.replace(offsets)
    })
    if (loaded.size === this.#offsets.size) return
    this.#offsets.forEach((state, key) => {
      if (loaded.has(state)) return
      state.replace([])
      this.#forget(key, state)
    })
  }

  #loadExtraFields(own: OffsetExtensions): void {
    this.#resetCounts.load(own)
    for (const [key, queues] of own.resets) this.#pendingResets.set(key, new Map(queues))
    for (const [key, queues] of own.rewinds) {
      const offsets = this.#stateOfKey(key)
      if (offsets) offsets.rewinds = new Map(queues)
    }
    for (const [key, queues] of own.popRanges) {
      const offsets = this.#stateOfKey(key)
      if (offsets) offsets.popRanges = new Map(queues)
    }
  }

  replay(text: string): void {
    const [key = '', queueId, offset, ...rest] = text.slice(1).split(' ')
    const at = key.indexOf('@')
    const [topic, group] = [key.slice(0, at), key.slice(at + 1)]
    if (text[0] === '-') {
      const known = this.#offsets.get(key)
      if (known) this.#forget(key, known)
      // In a deletion line, the second field is the reset count, not a queue id.
      this.#resetCounts.add(key, Number(queueId ?? 0))
      this.#pendingResets.delete(key)
    } else if (text[0] === '.') this.#removeReset(key, Number(queueId))
    else if (text[0] === '!') {
      this.#pendingResets.set(
        key,
        (this.#pendingResets.get(key) ?? new Map()).set(Number(queueId), Number(offset)),
      )
      // Journal lines of older versions have no reset count.
      this.#resetCounts.add(key, Number(rest[0] ?? 0))
    } else {
      const [popFrom, popEnd] = rest
      const offsets = this.of(group, topic)
      offsets.set(Number(queueId), Number(offset))
      const range = popEnd === undefined ? undefined : { from: Number(popFrom), end: Number(popEnd) }
      setPopRange(offsets, Number(queueId), range)
    }
    this.#renewVersion()
  }

  content(): FastJsonObject {
    const popRanges = new Map<string, ReadonlyMap<number, PopRange>>()
    const rewinds = new Map<string, ReadonlyMap<number, number>>()
    for (const { group, popRanges: ranges, rewinds: queues, topic } of this.#offsets.values()) {
      if (queues?.size) rewinds.set(keyOf(topic, group), new Map(queues))
      if (ranges?.size)
        popRanges.set(
          keyOf(topic, group),
          new Map(Array.from(ranges, ([queueId, range]) => [queueId, { ...range }])),
        )
    }
    const resets = new Map(Array.from(this.#pendingResets, ([key, queues]) => [key, new Map(queues)]))
    return consumerOffsetsJson(this.list(), { resets, popRanges, rewinds, ...this.#resetCounts.fields })
  }

  #stateOfKey(key: string): GroupTopicState | undefined {
    const at = key.indexOf('@')
    return at < 0 ? undefined : this.of(key.slice(at + 1), key.slice(0, at))
  }

  #removeReset(key: string, queueId: number): void {
    const queues = this.#pendingResets.get(key)
    queues?.delete(queueId)
    if (queues?.size === 0) this.#pendingResets.delete(key)
  }

  #journalChange(text: string): void {
    this.#renewVersion()
    this.onChange(text)
  }

  #renewVersion(): void {
    this.dataVersion = nextDataVersion(this.dataVersion, this.#clock.nowMs())
  }

  #forget(key: string, offsets: GroupTopicState): void {
    offsets.isDeleted = true
    offsets.activity.close()
    this.#offsets.delete(key)
    this.#byGroup.delete(offsets.group, offsets)
    this.#byTopic.delete(offsets.topic, offsets)
    this.#committed.delete(offsets)
    this.#pendingResets.delete(key)
  }

  readonly #listener: CommitListener = {
    rewinding: (offsets, queueId) => this.journalCommitNow(offsets, queueId),
    committed: (offsets, queueId) => {
      if (this.#committed.size === 0) this.#addWork(this.#journalCommits)
      const queues = this.#committed.get(offsets)
      if (!queues?.has(queueId))
        this.pendingBytes += offsets.topic.length + offsets.group.length + LINE_NUMBERS_BYTES
      if (queues) queues.add(queueId)
      else this.#committed.set(offsets, new Set([queueId]))
    },
  }

  /** Writes the commits of this turn to the journal, which is flushed in the same turn. */
  readonly #journalCommits = (): void => {
    const committed = this.#committed
    this.#committed = new Map()
    this.pendingBytes = 0
    if (committed.size > 0) this.#renewVersion()
    const monoMs = this.#clock.monoMs()
    for (const [offsets, queueIds] of committed)
      for (const queueId of queueIds) {
        offsets.activity.moved(queueId, monoMs)
        this.onChange(commitLineOf(offsets, queueId))
      }
  }
}

function commitLineOf({ group, offsets, popRanges, topic }: GroupTopicState, queueId: number): string {
  const popped = popRanges?.get(queueId)
  const line = `+${keyOf(topic, group)} ${queueId} ${offsets[queueId] ?? NO_OFFSET}`
  return popped ? `${line} ${popped.from} ${popped.end}` : line
}

function keyOf(topic: string, group: string): string {
  return `${topic}@${group}`
}

function putOffset(offsets: number[], queueId: number, offset: number): void {
  while (offsets.length < queueId) offsets.push(NO_OFFSET)
  offsets[queueId] = offset
}

function setPopRange(offsets: GroupTopicState, queueId: number, range: PopRange | undefined): void {
  if (range) offsets.popRanges = (offsets.popRanges ?? new Map<number, PopRange>()).set(queueId, range)
  else offsets.popRanges?.delete(queueId)
}
