import { setTimeout as pause } from 'node:timers/promises'
import { Auditor, assertNothingLost, assertSound } from './audit.ts'
import { smallFiles } from './fault-store.ts'
import { History } from './history.ts'
import { Load } from './load.ts'
import type { Suite } from './suite.ts'

const TOPICS = ['pause-one', 'pause-two']
const CYCLES = 3

/**
 * Longer than the timeout of the load, so that sends fail, and than the interval of RocketMQ's
 * heartbeats.
 */
const PAUSE_MS = 3000
const TIMEOUT_MS = 1000
const BACK_MS_MAX = 5000

/** Suspends the process of the broker under load, as a long pause of the machine does. */
export const pauseSuite: Suite = {
  name: 'pause',
  about:
    'the broker is suspended for seconds (SIGSTOP) under load, continues, and is killed while it is suspended',
  needs: [],
  async run(lab) {
    const dir = lab.newDir('store')
    const history = new History('pause')
    const settings = { ...smallFiles, flushDiskType: 'SYNC_FLUSH' }
    let broker = await lab.broker({ dir, settings })
    const auditor = new Auditor(history)
    await lab.check('a broker that was suspended for seconds continues and has lost nothing', async () => {
      const client = await lab.client(broker)
      const load = new Load(client, history, { topics: TOPICS, timeoutMs: TIMEOUT_MS })
      let backMs = 0
      for (let cycle = 1; cycle <= lab.cycles(CYCLES); cycle++) {
        await load.waitForAck(10_000)
        broker.process.signal('SIGSTOP')
        await pause(PAUSE_MS)
        const { ackedCount } = load
        broker.process.signal('SIGCONT')
        backMs = Math.max(backMs, await load.waitForAck(BACK_MS_MAX))
        if (load.ackedCount === ackedCount) throw new Error('no message was acknowledged after the pause')
      }
      await load.stop()
      const report = await auditor.check(client, TOPICS)
      await lab.close(client)
      assertSound(report)
      assertNothingLost(report)
      return `${load.ackedCount} acknowledged, 0 lost; failures: ${load.failureText}; available after ${backMs} ms`
    })
    await lab.check('a broker that is killed while it is suspended has lost nothing', async () => {
      const client = await lab.client(broker)
      const load = new Load(client, history, { topics: TOPICS, timeoutMs: TIMEOUT_MS })
      await load.waitForAck(10_000)
      broker.process.signal('SIGSTOP')
      await pause(200)
      await broker.kill()
      await load.stop()
      await lab.close(client)
      broker = await lab.broker({ dir, settings })
      const nextClient = await lab.client(broker)
      const report = await auditor.check(nextClient, TOPICS, true)
      await lab.close(nextClient)
      assertSound(report)
      assertNothingLost(report)
      return `${report.readCount} read, 0 lost`
    })
    await broker.stop()
  },
}
