import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { eventually } from '../harness/eventually.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'

describe('the coordinator slots of a broker group', () => {
  it('hold up its drain, return when that is undone, and are lost when it is removed dead', async (t) => {
    const settings = { kafkaListenPort: '0', raftAckFrom: 'PAGE_CACHE' }
    const cluster = await JoinedCluster.start(t, { a: 3, b: 1, c: 1 }, settings)
    const ok = async (line: string): Promise<string> =>
      JSON.stringify(await cluster.cli.json('cluster', ...line.split(' ')))
    const owns = (counts: RegExp) =>
      eventually(async () => assert.match(String((await ok('groups')).match(/(?<="slots":)\d+/g)), counts))
    await owns(/^34[12],34[12],34[12]$/)
    await cluster.stop('c')
    await ok('drain-group b --grace 0')
    await eventually(async () => assert.match(await ok('operations'), /slots of Kafka clients: 17\d/))
    await cluster.start('c')
    await owns(/^512,0,512$/)
    await eventually(() => ok('drain-group b --undo --wait'))
    await owns(/^34[12],34[12],34[12]$/)
    await cluster.stop('b')
    const { error } = await cluster.cli.run('cluster', 'remove-group', 'b', '--yes')
    assert.match(error, /coordinator slots that lose their state: 34[12]/)
    await ok('remove-group b --yes --accept-loss --wait')
    await owns(/^512,512$/)
  })
})
