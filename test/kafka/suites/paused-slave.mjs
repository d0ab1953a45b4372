// A sync slave hangs for some seconds. Producers that cannot repeat a batch safely must not be told to repeat it.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Ending } from '#ternmq/test/harness/test-end.ts'
import { eventually } from '../../connectors/runner/eventually.mjs'
import { Child } from '../../interop/runner/processes.mjs'
import { inSuite } from '../runner/build.mjs'
import { assertSpread } from '../runner/further-groups.mjs'
import { slave } from './fault-shapes.mjs'

const CHECK = 'librdkafka-producers'
const ACKED_BETWEEN_FAULTS = 200

export const pausedSlaveSuite = {
  name: 'paused-slave',
  needs: ['python'],
  isLong: true,
  isTernmqOnly: true,
  names: () => [CHECK],
  async run({ name, dir, layout, report }) {
    await report.check(`${name} ${CHECK}`, async () => {
      const { defaults, impatient } = await sendThroughPause(dir, layout)
      assert.deepEqual(audit(defaults), { lost: 0, duplicates: 0 })
      // it repeats batches in a new epoch when its messages time out, so it stores duplicates in Kafka too
      const { duplicates, lost } = audit(impatient)
      assert.equal(lost, 0)
      return `${duplicates} duplicates of the producer whose messages time out`
    })
  },
}

/** @returns the confirmed and the stored numbers of each producer */
async function sendThroughPause(dir, layout) {
  const [ending, lines] = [new Ending(), []]
  let load
  const progress = () => {
    lines.length = 0
    return eventually(() =>
      assert.ok(lines.filter((line) => line === 'acked impatient').length >= ACKED_BETWEEN_FAULTS),
    )
  }
  try {
    const { bootstrap, cluster, faults } = await slave(dir, ending, layout)
    load = new Child({
      name: 'librdkafka',
      command: inSuite('python/target/bin/python'),
      args: ['-B', inSuite('python/plain_load.py'), bootstrap],
      logFile: join(dir, 'load.log'),
      onLine: (line) => lines.push(line),
    })
    await progress()
    await assertSpread(cluster, layout, ['defaults', 'impatient'])
    await faults.suspendSlave()
    await progress()
    load.write('stop')
    return await eventually(() => {
      const result = lines.find((line) => line.startsWith('result '))
      assert.ok(result, 'the load has not read its topics')
      return JSON.parse(result.slice('result '.length))
    })
  } finally {
    await Promise.all([load?.stop('SIGKILL'), ending.run()])
  }
}

function audit({ acked, stored }) {
  const distinct = new Set(stored)
  return {
    lost: acked.filter((number) => !distinct.has(number)).length,
    duplicates: stored.length - distinct.size,
  }
}
