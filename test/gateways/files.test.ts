import assert from 'node:assert/strict'
import { it } from 'node:test'
import { INDENTED_JSON } from '#ternmq/base/saved-state.ts'
import { StateFile } from '#ternmq/base/store-file.ts'
import { LogTruncation } from '#ternmq/store/copy/log-truncation.ts'
import { TestSystem } from '../harness/test-system.ts'

const files = [
  new StateFile('ternmq/line-names.json', {
    about: 'names',
    detectedBy: 'nothing',
    repairedFrom: 'scratch',
    codec: INDENTED_JSON,
  }),
  new StateFile('ternmq/line-ends.json', {
    about: 'ends',
    detectedBy: 'nothing',
    repairedFrom: 'scratch',
    codec: INDENTED_JSON,
    removedBy: 'logReset',
  }),
]

it('files that src/ does not know have their declared fates, also while their protocol has no port', async (t) => {
  const features = [{ name: 'files', files, create: () => ({}) }]
  const test = await TestSystem.start(t, { moreModules: [{ name: 'files', protocols: [], features }] })
  const disk = () => test.broker?.host.disk ?? assert.fail('the broker does not run')
  for (const file of files) file.in(disk(), '/store').replaceSync({ count: 1 })
  new LogTruncation(disk(), '/store').plan({ endsAt: 0, isKept: false, completeAt: 0 })
  await test.stopBroker()
  await test.startBroker()
  assert.deepEqual(
    files.map((file) => file.in(disk(), '/store').read()),
    [{ count: 1 }, undefined],
  )
})
