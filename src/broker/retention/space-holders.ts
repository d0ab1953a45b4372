import { WorkSlices } from '../../base/work-slices.ts'
import { sizeText } from '../../base/written/amounts.ts'
import { shellWord } from '../../base/written/shell-word.ts'
import {
  isSystemTopic,
  isVhostTopic,
  PUBLIC_STREAM_PREFIX,
  QUEUES_TOPIC,
  SystemTopic,
} from '../../protocol/model/names.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { DiskUsageSurvey } from '../../store/store-owner.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import type { BrokerFeature, SpaceHolder } from '../tables/lifecycle/broker-feature.ts'
import { localBytesOf, type StoreSize, type TopicSizes } from './topic-sizes.ts'

const LISTED_PER_KIND = 2

/** A user of disk space is listed only if it has more than this fraction of the live messages' size. */
const LISTED_RATIO_MIN = 1 / 100

/** Longest suggested command. Clients choose the names in it, and it must fit into every protocol's error. */
const COMMAND_LENGTH_MAX = 600

/** Foreign files are mentioned above this fraction of the used disk space. The store's own indexes are smaller. */
const FOREIGN_FILES_RATIO_MIN = 1 / 3

/** The fraction of time that may be spent on measuring disk use. */
const MEASURING_TIME_RATIO = 1 / 20

interface SpaceHoldersParts {
  readonly store: MessageStore
  readonly sizes: TopicSizes
  readonly features: readonly BrokerFeature[]
  readonly settings: BrokerSettings
}

/** Finds the largest users of disk space, for alerts and errors. Features report theirs in `BrokerFeature.holders`. */
export class SpaceHolders implements DiskUsageSurvey {
  readonly #parts: SpaceHoldersParts
  #largest: readonly SpaceHolder[] = []
  #foreignFilesText = ''
  #pausedUntilMs = 0

  constructor(parts: SpaceHoldersParts) {
    this.#parts = parts
  }

  /** The disk usage report for users with the `Get` permission on the cluster. Empty before the first measurement. */
  get text(): string {
    return this.textFor(() => this.#isOpenToAll)
  }

  /** Builds the report. @param sees whether the reader may see the name of an item that has an owner */
  textFor(sees: (holder: SpaceHolder) => boolean): string {
    const named = this.#largest.map((each) =>
      !each.owner || sees(each) ? textOf(each) : `${each.kind} ${sizeText(each.bytes)} (name not shown)`,
    )
    const largest = `The largest holders, with the commands that delete their messages: ${named.join(', ')}`
    return [this.#foreignFilesText, named.length > 0 && largest].filter(Boolean).join('. ')
  }

  /** Whether no protocol has users or rules, so that any client may list all names anyway. */
  get #isOpenToAll(): boolean {
    const { features, settings } = this.#parts
    return !settings.hasUsers && !features.some(({ restrictsAccess }) => restrictsAccess)
  }

  get advice(): string {
    if (this.#isOpenToAll || this.#largest.length === 0) return this.text
    return [
      this.#foreignFilesText,
      'For operators, ternmq doctor lists the largest holders in its row about space',
    ]
      .filter(Boolean)
      .join('. ')
  }

  async update(): Promise<void> {
    const { features, sizes, store } = this.#parts
    const beganMs = store.clock.monoMs()
    if (beganMs < this.#pausedUntilMs) return
    const size = await sizes.recent()
    const slices = new WorkSlices(store.clock)
    const byKind = new Map<string, SpaceHolder[]>()
    for (const source of [this.#topics(size), ...features.map((feature) => feature.holders?.() ?? [])])
      for await (const holder of source) {
        if (slices.isDue()) await slices.pause()
        if (holder.bytes <= LISTED_RATIO_MIN * localBytesOf(size)) continue
        const known = [...(byKind.get(holder.kind) ?? []), holder]
        byKind.set(holder.kind, known.sort(bySize).slice(0, LISTED_PER_KIND))
      }
    this.#largest = [...byKind.values()].flat().sort(bySize)
    this.#foreignFilesText = this.#describeForeignFiles()
    this.#pausedUntilMs = beganMs + (store.clock.monoMs() - beganMs) / MEASURING_TIME_RATIO
  }

  *#topics({ topics }: StoreSize): Iterable<SpaceHolder> {
    for (const [name, size] of topics) {
      // Skip the topics whose space is reported per queue, session or stream instead.
      if (name === QUEUES_TOPIC || name.startsWith(PUBLIC_STREAM_PREFIX) || isVhostTopic(name)) continue
      const kind = isSystemTopic(name) ? 'internal topic' : 'topic'
      const canPurge = kind === 'topic' || name === SystemTopic.TRACE
      yield {
        kind,
        name,
        bytes: localBytesOf(size),
        command: canPurge ? ['ternmq', 'topic', 'purge', '--', name] : [],
      }
    }
  }

  #describeForeignFiles(): string {
    const { store } = this.#parts
    const { freeBytes, totalBytes } = store.diskSpace()
    const usedBytes = totalBytes - freeBytes
    const bytes =
      usedBytes -
      (store.log.end - store.log.minOffset + store.segments.bytes + (store.index?.entryBytes ?? 0))
    return bytes > FOREIGN_FILES_RATIO_MIN * usedBytes
      ? `Other programs or files hold about ${sizeText(bytes)} of that disk`
      : ''
  }
}

function bySize(one: SpaceHolder, other: SpaceHolder): number {
  return other.bytes - one.bytes
}

function textOf({ bytes, command, kind, name }: SpaceHolder): string {
  // Do not suggest a lower fileReservedTime: it would shorten users' retention, and frees no waiting message.
  if (command.length === 0)
    return `${kind} ${name} ${sizeText(bytes)} (expires with fileReservedTime, once its messages are due)`
  const isFlagLike = command.at(-1)?.startsWith('-') === true
  const words = command.filter((word) => word !== '--' || isFlagLike)
  const line = words.map(shellWord).join(' ')
  if (line.length > COMMAND_LENGTH_MAX) return `${kind} ${shellWord(name.slice(0, 40))}... ${sizeText(bytes)}`
  return `${kind} ${shellWord(name)} ${sizeText(bytes)} (${line})`
}
