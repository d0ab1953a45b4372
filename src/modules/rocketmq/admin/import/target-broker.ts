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

/** The import progress of a target queue. `ImportedOffset` and `ImportMark` describe the fields. */
interface QueueState {
  readonly end: number
  readonly firstOwn: number
  readonly firstLeftOut: number | undefined
}

/** Sends an import's requests to one master of the target cluster. All methods throw ClientError. */
export class TargetBroker {
  readonly cluster: Cluster
  readonly broker: BrokerAddress
  /** Store time of the oldest record in the target's log. Set by `progress`. */
  logBeginMs = 0
  #token = ''

  constructor(cluster: Cluster, broker: BrokerAddress) {
    this.cluster = cluster
    this.broker = broker
  }

  /** Begins the import, and stops any other import into this broker. That import's records are readable afterwards. */
  async begin(): Promise<void> {
    this.#token = (await this.#request(RequestCode.TERN_BEGIN_IMPORT)).extFields.token ?? ''
  }

  /** Finds the last imported message of each queue. Without queues, it only checks that the broker can import. */
  async progress(queues: readonly TopicQueue[]): Promise<QueueProgress[]> {
    const found: QueueProgress[] = []
    let begun: QueueProgress | undefined
    do {
      const queries = queues
        .slice(found.length, found.length + IMPORT_ENTRIES_MAX)
        .map((queue, index): ProgressQuery => ({ ...queue, before: index === 0 ? begun?.end : undefined }))
      const { body, extFields } = await this.#request(
        RequestCode.TERN_GET_IMPORT_PROGRESS,
        {},
        encodeImportEntries(queries),
      )
      this.logBeginMs = Number(extFields.logBeginMs)
      for (const part of decodeQueueProgress(body)) {
        const progress = { ...part, hasOthers: part.hasOthers || begun?.hasOthers === true }
        // The search for the last imported message can be unfinished only in a response's last queue. Continue it.
        begun = !part.mark && part.end > part.minOffset ? progress : undefined
        if (!begun) found.push(progress)
      }
    } while (found.length < queues.length)
    return found
  }

  /** Returns the log offset and time of a topic's last deletion at the target, which dropped all its earlier timers. */
  async deletionOf(topic: string): Promise<Pick<QueueProgress, 'deletedEnd' | 'deletedMs'>> {
    const query = encodeImportEntries([{ topic, queueId: 0, before: 0 }])
    const { body } = await this.#request(RequestCode.TERN_GET_IMPORT_PROGRESS, {}, query)
    return decodeQueueProgress(body)[0] ?? {}
  }

  /** Appends records to a target queue. The broker's side is `ImportedRecords.importMessages`. */
  async importMessages(
    queue: TopicQueue & QueueState & { readonly source: string },
    records: readonly Buffer[],
  ): Promise<QueueState & { readonly tooLarge: number }> {
    const { extFields } = await this.#request(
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

  /** Sends delayed messages to the target. @returns the number that were left out as too large */
  async importDelays(records: readonly Buffer[]): Promise<number> {
    return Number(
      (await this.#request(RequestCode.TERN_IMPORT_DELAYS, {}, Buffer.concat(records))).extFields.tooLarge,
    )
  }

  async importOffsets(entries: readonly ImportedOffset[]): Promise<OffsetOutcome[]> {
    const outcomes: OffsetOutcome[] = []
    while (outcomes.length < entries.length) {
      const body = encodeImportEntries(entries.slice(outcomes.length, outcomes.length + IMPORT_ENTRIES_MAX))
      const response = await this.#request(RequestCode.TERN_IMPORT_OFFSETS, {}, body)
      pushAll(outcomes, decodeOffsetOutcomes(response.body))
    }
    return outcomes
  }

  #request(code: number, fields: Fields = {}, body?: Buffer): Promise<RemotingCommand> {
    return this.cluster.broker(
      this.broker.address,
      code,
      { ...fields, token: this.#token || undefined },
      body,
    )
  }
}
