import assert from 'node:assert/strict'
import { it } from 'node:test'
import { NamedGroups } from './named-groups.ts'

it('doctor shows the tables and state files that a start or the scrubber has repaired', async () => {
  const site = new NamedGroups()
  const group = await site.begin()
  const [, follower] = group
  const scrub = (): Promise<void> =>
    site.clock.advanceUntilSettled(follower.system?.broker?.store.scrubber.runPass() ?? assert.fail(), 60_000)
  const damage = (): void => {
    for (const name of ['config/topics.json', 'ternmq/raft-group.json']) {
      const file = follower.disk.openSync(`/store/${name}`, 'write')
      file.truncateSync(5)
      file.closeSync()
    }
  }
  follower.crash('lost')
  await site.untilInSync(group)
  await scrub()
  assert.doesNotMatch((await site.run('doctor')).out, /repaired/)

  follower.retire()
  damage()
  await site.start(group)
  assert.match((await site.run('doctor')).out, /state files: 2\. Newest: \/store\/config\/topics\.json/)
  damage()
  await scrub()
  assert.match((await site.run('doctor')).out, /state files: 4\./)
})
