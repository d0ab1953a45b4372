import assert from 'node:assert/strict'
import { it } from 'node:test'
import { NamedGroups, retire } from './named-groups.ts'

const MINUTE_MS = 60_000

for (const isConfirmed of [false, true])
  it(`a master counts the time of a reboot ${isConfirmed ? 'if its slave agrees' : 'as no age of its log if its slave disagrees'}`, async () => {
    const site = new NamedGroups()
    const pair = site.members([1, 2], { enableDLegerCommitLog: 'false', fileReservedTime: '1' })
    const [master, slave] = pair
    const start = async (): Promise<void> => {
      for (const machine of pair) machine.start()
      await site.untilInSync(pair)
    }
    const stop = async (): Promise<void> => {
      // retention saves the state of the clock
      await site.clock.advance(11_000)
      retire(pair)
    }
    slave.configure({ brokerRole: 'SLAVE', brokerId: '1' })
    await start()
    for (let count = 0; count < 3; count++) await site.send(site.world.random.bytes(100_000).toString('hex'))
    await stop()
    await site.clock.advance(50 * MINUTE_MS)
    await start()
    await site.send('recent')
    await stop()
    master.crashAs('lost')
    for (const { clock } of isConfirmed ? pair : [master]) clock.setAhead(15 * MINUTE_MS)
    await start()
    const { store } = master.system?.broker ?? assert.fail()
    await site.clock.advanceUntilSettled(store.deleteExpired(), MINUTE_MS)
    assert.equal(store.log.minOffset > 0, isConfirmed)
  })
