import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { TopicReport } from '../../protocol/body/reports.ts'
import { storageCells } from './topic-storage.ts'

const broker = { cluster: 'c', brokerName: 'b', brokerId: 0, address: 'b:10911' }
const plain: TopicReport = {
  topic: 'T',
  type: undefined,
  isSystem: false,
  isOrdered: false,
  perm: 6,
  readQueues: 1,
  writeQueues: 1,
  staticQueues: undefined,
  messages: 0,
  inPerSecond: 0,
  lastStoredMs: undefined,
  retention: { ms: 86_400_000, bytes: undefined, isCompacted: false, isOwn: false },
}

it('the retention of a topic names a setting that is not adopted', () => {
  const texts = [plain, { ...plain, unadopted: 'retention.ms=-1' }].map((report) => {
    const { retention } = storageCells([{ broker, report }])
    return retention
  })
  assert.deepEqual(texts, ['1 d (broker)', '1 d (broker), with older setting retention.ms=-1'])
})
