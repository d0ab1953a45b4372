import { MqError } from '../../../base/errors.ts'
import type { LocalHold, TierCheck } from '../../../protocol/body/tier-reports.ts'
import { hasCopies } from '../../../protocol/model/copy-topics.ts'
import { isSystemTopic, SystemTopic } from '../../../protocol/model/names.ts'
import type { Broker } from '../../broker.ts'
import { localBytesOf } from '../../retention/topic-sizes.ts'
import { shuttingDown } from '../../shutting-down.ts'
import { hasIgnoredLocalSetting } from '../../tables/tier/local-topics.ts'

/** Timeout of a bucket check. It is below the 15 s that clients wait. */
const WAIT_MS_MAX = 10_000
const REPORTED_CAUSES_MAX = 10

const SYSTEM_TOPIC_DESCRIPTIONS = new Map<string, string>([
  [SystemTopic.TIMER, 'timer messages'],
  [SystemTopic.SCHEDULE, 'delayed messages and retries'],
  [SystemTopic.TRANS_HALF, 'half messages of transactions'],
])

/** Probes a broker's bucket, and finds the data that cannot be moved there from the local disk. */
export class TierChecks {
  readonly #broker: Broker
  /** The running probes, by `isReadOnly`. Checks share them, so requests do not pile up at a hanging bucket. */
  readonly #probes = new Map<boolean, Promise<string | undefined>>()

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** @throws MqError invalidParameter without a bucket */
  async check(isReadOnly: boolean): Promise<TierCheck> {
    const { policies, scope, tiering } = this.#broker
    const { sizes } = this.#broker.retention
    if (!tiering)
      throw new MqError('invalidParameter', 'this broker has no bucket: tieredStoreUrl is not set')
    const probe =
      this.#probes.get(isReadOnly) ?? tiering.probe(isReadOnly).finally(() => this.#probes.delete(isReadOnly))
    this.#probes.set(isReadOnly, probe)
    let failure: string | undefined =
      `the probe of ${tiering.status().url} timed out after ${WAIT_MS_MAX / 1000} s`
    const probed = probe.then((result) => {
      failure = result
    })
    await scope.sleep(WAIT_MS_MAX, Promise.all([probed, sizes.recent()]))
    if (scope.isClosed) throw shuttingDown()
    const holds = [...(await logRetentionCauses(this.#broker)), ...topicsKeptOnDisk(this.#broker)]
    return {
      failure,
      holds: holds.sort((one, other) => other.bytes - one.bytes).slice(0, REPORTED_CAUSES_MAX),
      localTopics: [...policies.localTopics()],
      ignoredTopics: [...policies.topics()].filter((topic) =>
        hasIgnoredLocalSetting(policies.of(topic).configs),
      ),
    }
  }
}

/** Lists what keeps full log files from being sorted into segments. */
async function logRetentionCauses({ producers, role, store }: Broker): Promise<LocalHold[]> {
  const { copyRule, retentionRules, log } = store
  const copiedEnd = (isUrgent: boolean): number => copyRule?.sortableEnd?.(isUrgent) ?? log.end
  // Report lagging replicas only at the master, because a replica always keeps as much log as its master.
  const isBehind = !role.isSlave && copiedEnd(false) < copiedEnd(true)
  const starts = {
    'an open transaction': retentionRules?.canSortUndecided ? log.end : producers.retainFrom(),
    'a replica that is behind or absent': isBehind ? copiedEnd(false) : log.end,
    'records that an older release has kept in the log': (await retentionRules?.heldFrom(true)) ?? log.end,
  }
  return Object.entries(starts).flatMap(([cause, start]) => {
    const from = Math.max(start, log.minOffset)
    return from < log.files.endOffset - log.files.fileBytes ? { cause, bytes: log.end - from } : []
  })
}

function topicsKeptOnDisk(broker: Broker): LocalHold[] {
  const { policies, store } = broker
  const { sizes } = broker.retention
  const rules = store.tier?.isOn ? store.retentionRules?.rules() : undefined
  return [...(sizes.last?.topics ?? [])].flatMap(([topic, size]) => {
    const bytes = localBytesOf(size)
    if (!rules || bytes === 0 || rules.isTiered({ topic, queueId: 0 })) return []
    const { isCompacted, isLocal } = policies.of(topic)
    const other = isLocal || (hasCopies(topic) && !isSystemTopic(topic)) ? 'local' : 'system'
    const kind = isCompacted ? 'compacted' : other
    return { cause: SYSTEM_TOPIC_DESCRIPTIONS.get(topic) ?? `the ${kind} topic ${topic}`, bytes }
  })
}
