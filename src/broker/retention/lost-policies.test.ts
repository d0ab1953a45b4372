import assert from 'node:assert/strict'
import { it } from 'node:test'
import { replaceFileSync } from '../../base/atomic-file.ts'
import { putMany, TestRetention } from '../test-kit/test-retention.ts'

for (const origin of ['sorted', 'copied'])
  it(`a broker with ${origin} segments does not start without the policies of its topics`, async () => {
    const kept = new TestRetention({ level: 5 })
    const { clock, disk } = kept
    const { segments } = kept.broker.store
    const writer = segments.writer.bind(segments)
    // copies from replicas have no label
    if (origin === 'copied') segments.writer = ({ logEnd }) => writer({ logEnd })
    const sent = putMany(kept, kept.topic('T', { 'retention.ms': '-1' }), 3, 3)
    await kept.expire()
    await kept.test.close()
    for (const dir of ['/store/config', '/store/ternmq/twins'])
      for (const name of disk.listSync(dir))
        if (name.startsWith('topicPolicies')) disk.unlinkSync(`${dir}/${name}`)
    const start = () => new TestRetention({ clock, disk, level: 5 })
    for (let attempt = 0; attempt < 2; attempt++) assert.throws(start, /topicPolicies.json is missing.*: T\./)
    const written = '{"entries":[{"key":"T","value":{"configs":{"retention.ms":"-1"}}}]}'
    replaceFileSync(disk, '/store/config/topicPolicies.json', Buffer.from(written))
    const next = start()
    await next.expire()
    assert.deepEqual(await next.read('T'), sent)
  })
