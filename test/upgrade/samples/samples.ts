import { messageOf } from '#ternmq/base/errors.ts'
import { within } from '../../harness/within.ts'
import type { Site } from '../group.ts'
import { amqpSamples } from './amqp.ts'
import { jmsSamples } from './jms.ts'
import { kafkaSamples } from './kafka.ts'
import { kafkaGroupSamples } from './kafka-groups.ts'
import { mqttSamples } from './mqtt.ts'
import { rocketmqSamples } from './rocketmq.ts'
import { allows, type Check, type Sample } from './sample.ts'
import { userSamples } from './users.ts'

const SAMPLES: readonly Sample[] = [
  ...kafkaSamples,
  ...kafkaGroupSamples,
  ...amqpSamples,
  ...mqttSamples,
  ...jmsSamples,
  ...userSamples,
  // last, so that the delays outlast the writing
  ...rocketmqSamples,
]

/** With more, a busy machine lets requests time out. */
const AT_ONCE = 3
const SAMPLE_MS_MAX = 180_000

let writtenCount = 0

/**
 * Writes each sample that the level and the ports of the site allow.
 * @returns the check of all these, whose error names each sample that has failed
 */
export async function writeSamples(site: Site, level: number, isToBeSorted = false): Promise<Check> {
  const allowed = SAMPLES.filter(
    (sample) => allows(site, level, sample) && !(isToBeSorted && sample.holdsLog),
  )
  const written = await runAll('writing', allowed, async (sample) => ({
    about: sample.about,
    check: await sample.write(site, `s${writtenCount++}x`),
  }))
  return async (later) => void (await runAll('reading', written, ({ check }) => check(later)))
}

export function allOf(checks: readonly Check[]): Check {
  return async (site) => {
    for (const check of checks) await check(site)
  }
}

async function runAll<Item extends { readonly about: string }, Result>(
  action: string,
  items: readonly Item[],
  run: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const waiting = items.values()
  const results: Result[] = []
  const failures: Error[] = []
  const work = async (): Promise<void> => {
    for (const item of waiting) {
      try {
        results.push(await within(SAMPLE_MS_MAX, run(item), () => item.about))
      } catch (cause) {
        failures.push(new Error(`${action} ${item.about}: ${messageOf(cause)}`, { cause }))
      }
    }
  }
  await Promise.all(Array.from({ length: AT_ONCE }, work))
  if (failures.length > 0) throw new Error(failures.map(messageOf).join('\n'), { cause: failures[0]?.cause })
  return results
}
