import { messageOf } from '#ternmq/base/errors.ts'
import { until } from '../harness/eventually.ts'
import { Auditor, assertNothingLost, assertSound } from './audit.ts'
import { IN_CONTAINER, onOtherMachine, signalInside, stopInside, withVolume } from './elsewhere.ts'
import { smallFiles } from './fault-store.ts'
import { History } from './history.ts'
import type { Lab } from './lab.ts'
import { Load } from './load.ts'
import type { Suite } from './suite.ts'

const TOPICS = ['owners']

/** How long a process that has lost its store may take to end. */
const END_MS_MAX = 20_000

/** Starts two brokers with the same store. */
export const owners: Suite = {
  name: 'owners',
  about:
    'a second broker, in another container or on another machine, is refused; if the first one is suspended, it takes the store over',
  needs: ['root', 'permission to mount', 'unshare', 'mount'],
  async run(lab) {
    const dir = lab.newDir('store')
    const first = await lab.broker({ dir, settings: smallFiles, prefix: IN_CONTAINER })
    const machine = onOtherMachine(lab.newDir('kernel'))
    const places = { container: IN_CONTAINER, machine, 'outside of containers': [] }
    for (const [place, prefix] of Object.entries(places)) {
      await lab.check(`a second broker is refused: ${place}`, () => {
        return refusalOf(lab, { dir, settings: smallFiles, prefix })
      })
    }
    await lab.check('a second broker is refused if only its log, in a volume, is the same', async () => {
      const volume = lab.newDir('volume')
      const one = await lab.broker(withLogVolume(lab, volume))
      const refusal = await refusalOf(lab, withLogVolume(lab, volume))
      await stopInside(one)
      return refusal
    })
    await lab.check(
      'a suspended broker loses its store to another machine, and no message is lost',
      async () => {
        const history = new History('owners')
        const client = await lab.client(first)
        const load = new Load(client, history, { topics: TOPICS, timeoutMs: 1000 })
        await load.waitForAck(10_000)
        signalInside(first, 'SIGSTOP')
        const second = await lab.broker({ dir, settings: smallFiles, prefix: machine })
        const secondClient = await lab.client(second)
        const secondLoad = new Load(secondClient, history, { topics: TOPICS })
        await secondLoad.waitForAck(10_000)
        signalInside(first, 'SIGCONT')
        await until(() => !first.isAlive, { withinMs: END_MS_MAX })
        if (first.process.exit?.code !== 1)
          throw new Error(
            `expected exit code 1 of the first broker, got ${JSON.stringify(first.process.exit)}`,
          )
        await secondLoad.waitForAck(10_000)
        await Promise.all([load.stop(), secondLoad.stop()])
        await lab.close(client)
        const report = await new Auditor(history).check(secondClient, TOPICS)
        assertSound(report)
        assertNothingLost(report)
        await lab.close(secondClient)
        await stopInside(second)
        return `${load.ackedCount} and ${secondLoad.ackedCount} acknowledged, 0 lost`
      },
    )
  },
}

type Place = Parameters<Lab['broker']>[0]

/** Options for a broker in a container, with a new store and its log in a shared volume. */
function withLogVolume(lab: Lab, from: string): Place {
  const at = lab.newDir('log')
  return {
    dir: lab.newDir('store'),
    settings: { ...smallFiles, storePathCommitLog: at },
    prefix: withVolume({ from, at }),
  }
}

/**
 * Returns the owner that the error message of a refused broker names.
 * @throws Error if the broker starts
 */
async function refusalOf(lab: Lab, place: Place): Promise<string> {
  let refusal: string
  try {
    const broker = await lab.broker(place)
    await broker.kill()
    refusal = 'the second broker started'
  } catch (error) {
    refusal = messageOf(error)
  }
  const owner = /locked by (process \d+ .* since .* UTC)/.exec(refusal)?.[1]
  if (owner === undefined) throw new Error(refusal)
  return owner
}
