import { MqError, messageOf } from '../../base/errors.ts'
import type { StepRunner } from '../../base/steps.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Tier } from '../../store/segments/tier.ts'

/**
 * Completes the log of a slave that an operator promotes.
 * @returns notes for the operator
 * @throws MqError refused
 */
export async function fetchForPromotion(
  tier: Tier,
  heardMs: number | undefined,
  isForced: boolean,
): Promise<string[]> {
  try {
    const bytes = await tier.fetchRest(heardMs)
    return bytes > 0 ? [`This slave got ${bytes} further bytes of messages from the bucket.`] : []
  } catch (cause) {
    const problem = `could not be completed from the bucket: ${messageOf(cause)}.`
    if (isForced) return [`This slave ${problem}`]
    throw new MqError('refused', `this slave ${problem} To promote it without them, add --force`, { cause })
  }
}

/**
 * The same for a slave whose settings now make it the master. An outage does not prevent its start.
 * @param broker a slave without replication, which this call opens and closes
 * @throws MqError badSetting
 */
export async function fetchForStart(broker: Broker, recovery: StepRunner): Promise<void> {
  const { host, store } = broker
  store.damage.hasReplicas = () => true
  store.isUnused = true
  await recovery.run(broker.openingStore())
  try {
    await store.tier?.fetchRest()
  } catch (cause) {
    if (cause instanceof MqError && cause.kind === 'refused')
      throw new MqError(
        'badSetting',
        `${cause.message}. To give them up, start as a slave and run: ternmq broker promote --force`,
        { cause },
      )
    host.log.error(
      { error: messageOf(cause) },
      'this former slave starts without the messages that only the bucket may have',
    )
  } finally {
    await broker.close()
  }
}
