import { MqError, messageOf } from '../../base/errors.ts'
import type { StepRunner } from '../../base/steps.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Tier } from '../../store/segments/tier.ts'

/**
 * Completes a promoted slave's log with the newer messages from the tiering bucket.
 * @returns notes for the operator
 * @throws MqError refused
 */
export async function fetchForPromotion(tier: Tier, isForced: boolean): Promise<string[]> {
  try {
    const bytes = await tier.fetchRest()
    return bytes > 0 ? [`This slave got ${bytes} further bytes of messages from the bucket.`] : []
  } catch (cause) {
    const problem = `could not be completed from the bucket: ${messageOf(cause)}.`
    if (isForced) return [`This slave ${problem}`]
    throw new MqError('refused', `this slave ${problem} To promote it without them, add --force`, { cause })
  }
}

/**
 * Completes the log of a slave that is restarted as the master. A bucket outage prevents the start, because the offsets
 * of archived messages would be assigned again.
 * @param broker a slave without replication, which this call opens and closes
 * @throws MqError badSetting
 */
export async function fetchForStart(broker: Broker, recovery: StepRunner): Promise<void> {
  const { store } = broker
  store.damage.hasReplicas = () => true
  store.isUnused = true
  await recovery.run(broker.lifecycle.openingStore())
  try {
    await store.tier?.fetchRest()
  } catch (cause) {
    const isAhead = cause instanceof MqError && cause.kind === 'refused'
    const problem = isAhead
      ? cause.message
      : `this former slave cannot check the bucket for messages that it lacks: ${messageOf(cause)}. Start it again when the bucket works`
    throw new MqError(
      'badSetting',
      `${problem}. To give these messages up, start as a slave and run: ternmq broker promote --force`,
      { cause },
    )
  } finally {
    await broker.close()
  }
}
