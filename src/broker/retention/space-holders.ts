import { WorkSlices } from '../../base/work-slices.ts'
import { sizeText } from '../../base/written/amounts.ts'
import { shellWord } from '../../base/written/shell-word.ts'
import {
  isHostTopic,
  isSystemTopic,
  PUBLIC_STREAM_PREFIX,
  QUEUES_TOPIC,
  SystemTopic,
} from '../../protocol/model/names.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { HolderSurvey } from '../../store/store-owner.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import type { BrokerFeature, SpaceHolder } from '../tables/lifecycle/broker-feature.ts'
import { localBytesOf, type StoreSize, type TopicSizes } from './topic-sizes.ts'

const NAMED_PER_KIND = 2

/** Smaller holders are left out, as a share of the live messages. */
const NAMED_PART = 1 / 100

/** A client chooses the names, and a refusal must fit into a response of each protocol. */
const COMMAND_LENGTH_MAX = 600

/** Other files are mentioned from this share of the used space on. The indexes of the store are smaller. */
const OTHERS_PART = 1 / 3

/** The share of the time for surveys. */
const SURVEY_PART = 1 / 20

interface Parts {
  readonly store: MessageStore
  readonly sizes: TopicSizes
  readonly features: readonly BrokerFeature[]
  readonly settings: BrokerSettings
}

/** Finds the largest holders of disk space, for alerts and refusals. Features report theirs in `BrokerFeature.holders`. */
export class SpaceHolders implements HolderSurvey {
  readonly #parts: Parts
  #largest: readonly SpaceHolder[] = []
  #others = ''
  #restsUntilMs = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Sentences for any user with `Get` on the cluster. Empty before the first survey. */
  get text(): string {
    return this.textFor(() => this.#isOpenToAll)
  }

  /** @param sees whether the reader may see the name of a holder that has an owner */
  textFor(sees: (holder: SpaceHolder) => boolean): string {
    const named = this.#largest.map((each) =>
      !each.owner || sees(each) ? textOf(each) : `${each.kind} ${sizeText(each.bytes)} (name not shown)`,
    )
    const largest = `The largest holders, with the commands that delete their messages: ${named.join(', ')}`
    return [this.#others, named.length > 0 && largest].filter(Boolean).join('. ')
  }

  /** Whether no protocol has users or rules, so that any client may list all names anyway. */
  get #isOpenToAll(): boolean {
    const { features, settings } = this.#parts
    return !settings.hasUsers && !features.some(({ restrictsAccess }) => restrictsAccess)
  }

  get advice(): string {
    if (this.#isOpenToAll || this.#largest.length === 0) return this.text
    return [this.#others, 'For operators, ternmq doctor lists the largest holders in its row about space']
      .filter(Boolean)
      .join('. ')
  }

  async update(): Promise<void> {
    const { features, sizes, store } = this.#parts
    const beganMs = store.clock.monoMs()
    if (beganMs < this.#restsUntilMs) return
    const size = await sizes.recent()
    const slices = new WorkSlices(store.clock)
    const byKind = new Map<string, SpaceHolder[]>()
    for (const source of [this.#topics(size), ...features.map((feature) => feature.holders?.() ?? [])])
      for await (const holder of source) {
        if (slices.isDue()) await slices.pause()
        if (holder.bytes <= NAMED_PART * localBytesOf(size)) continue
        const known = [...(byKind.get(holder.kind) ?? []), holder]
        byKind.set(holder.kind, known.sort(bySize).slice(0, NAMED_PER_KIND))
      }
    this.#largest = [...byKind.values()].flat().sort(bySize)
    this.#others = this.#othersText()
    this.#restsUntilMs = beganMs + (store.clock.monoMs() - beganMs) / SURVEY_PART
  }

  *#topics({ topics }: StoreSize): Iterable<SpaceHolder> {
    for (const [name, size] of topics) {
      // queues, sessions and streams report these
      if (name === QUEUES_TOPIC || name.startsWith(PUBLIC_STREAM_PREFIX) || isHostTopic(name)) continue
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

  #othersText(): string {
    const { store } = this.#parts
    const { freeBytes, totalBytes } = store.diskSpace()
    const usedBytes = totalBytes - freeBytes
    const bytes =
      usedBytes -
      (store.log.end - store.log.minOffset + store.segments.bytes + (store.index?.entryBytes ?? 0))
    return bytes > OTHERS_PART * usedBytes
      ? `Other programs or files hold about ${sizeText(bytes)} of that disk`
      : ''
  }
}

function bySize(one: SpaceHolder, other: SpaceHolder): number {
  return other.bytes - one.bytes
}

function textOf({ bytes, command, kind, name }: SpaceHolder): string {
  // a lower fileReservedTime would also shorten the retention of users' topics, and frees no message that waits
  if (command.length === 0)
    return `${kind} ${name} ${sizeText(bytes)} (expires with fileReservedTime, once its messages are due)`
  const isFlagLike = command.at(-1)?.startsWith('-') === true
  const words = command.filter((word) => word !== '--' || isFlagLike)
  const line = words.map(shellWord).join(' ')
  if (line.length > COMMAND_LENGTH_MAX) return `${kind} ${shellWord(name.slice(0, 40))}... ${sizeText(bytes)}`
  return `${kind} ${shellWord(name)} ${sizeText(bytes)} (${line})`
}
