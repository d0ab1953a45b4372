import type { BrokerAddress, Cluster, Fields } from '../../../../admin/cluster/cluster.ts'
import { pushAll } from '../../../../base/lists.ts'
import {
  decodeOffsetOutcomes,
  decodeQueueProgress,
  encodeImportEntries,
  IMPORT_ENTRIES_MAX,
  type ImportedOffset,
  type OffsetOutcome,
  type ProgressQuery,
  type QueueProgress,
} from '../../../../protocol/body/import-bodies.ts'
import type { RemotingCommand } from '../../../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'

/** How far a queue of the target is imported. See `ImportedOffset` and `ImportMark`. */
interface QueueState {
  readonly end: number
  readonly firstOwn: number
  readonly firstLeftOut: number | undefined
}

/** The requests of an import to one master of the target. All methods throw ClientError. */
export class TargetBroker {
  readonly cluster: Cluster
  readonly broker: BrokerAddress
  /** Store time of the oldest record that it has. Known after `progress`. */
  logBeginMs = 0
  #token = ''

  constructor(cluster: Cluster, broker: BrokerAddress) {
    this.cluster = cluster
    this.broker = broker
  }

  /** Ends any other import into this broker. What that has stored can be read afterwards. */
  async begin(): Promise<void> {
    this.#token = (await this.#ask(RequestCode.TERN_BEGIN_IMPORT)).extFields.token ?? ''
  }

  /** Finds the last imported message of each queue. Without queues, it only checks that the broker can import. */
  async progress(queues: readonly TopicQueue[]): Promise<QueueProgress[]> {
    const found: QueueProgress[] = []
    let begun: QueueProgress | undefined
    do {
      const queries = queues
        .slice(found.length, found.length + IMPORT_ENTRIES_MAX)
        .map((queue, index): ProgressQuery => ({ ...queue, before: index === 0 ? begun?.end : undefined }))
      const { body, extFields } = await this.#ask(
        RequestCode.TERN_GET_IMPORT_PROGRESS,
        {},
        encodeImportEntries(queries),
      )
      this.logBeginMs = Number(extFields.logBeginMs)
      for (const part of decodeQueueProgress(body)) {
        const progress = { ...part, hasOthers: part.hasOthers || begun?.hasOthers === true }
        // only the last search of a response can be incomplete
        begun = !part.mark && part.end > part.minOffset ? progress : undefined
        if (!begun) found.push(progress)
      }
    } while (found.length < queues.length)
    return found
  }

  /** When a topic was last deleted. */
  async deletionOf(topic: string): Promise<Pick<QueueProgress, 'deletedEnd' | 'deletedMs'>> {
    const query = encodeImportEntries([{ topic, queueId: 0, before: 0 }])
    const { body } = await this.#ask(RequestCode.TERN_GET_IMPORT_PROGRESS, {}, query)
    return decodeQueueProgress(body)[0] ?? {}
  }

  /** See `ImportedRecords.messages`. */
  async messages(
    queue: TopicQueue & QueueState & { readonly source: string },
    records: readonly Buffer[],
  ): Promise<QueueState & { readonly tooLarge: number }> {
    const { extFields } = await this.#ask(
      RequestCode.TERN_IMPORT_MESSAGES,
      { ...queue },
      Buffer.concat(records),
    )
    return {
      end: Number(extFields.end),
      firstOwn: Number(extFields.firstOwn),
      firstLeftOut: extFields.firstLeftOut === undefined ? undefined : Number(extFields.firstLeftOut),
      tooLarge: Number(extFields.tooLarge),
    }
  }

  /** @returns the number of records that were left out */
  async delays(records: readonly Buffer[]): Promise<number> {
    return Number(
      (await this.#ask(RequestCode.TERN_IMPORT_DELAYS, {}, Buffer.concat(records))).extFields.tooLarge,
    )
  }

  async offsets(entries: readonly ImportedOffset[]): Promise<OffsetOutcome[]> {
    const outcomes: OffsetOutcome[] = []
    while (outcomes.length < entries.length) {
      const body = encodeImportEntries(entries.slice(outcomes.length, outcomes.length + IMPORT_ENTRIES_MAX))
      const response = await this.#ask(RequestCode.TERN_IMPORT_OFFSETS, {}, body)
      pushAll(outcomes, decodeOffsetOutcomes(response.body))
    }
    return outcomes
  }

  #ask(code: number, fields: Fields = {}, body?: Buffer): Promise<RemotingCommand> {
    return this.cluster.broker(
      this.broker.address,
      code,
      { ...fields, token: this.#token || undefined },
      body,
    )
  }
}
