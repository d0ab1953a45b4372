import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { replaceFileSync } from '../../../base/atomic-file.ts'
import { MemoryDisk } from '../../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { readArchive, unpack } from '../../../store/test-kit/test-archive.ts'
import { testHost } from '../../../store/test-kit/test-store.ts'

const FIXTURES = new URL('../../../../test/fixtures/store-5x/', import.meta.url)
const HOUR_MS = 3_600_000

/** Shortly after RocketMQ wrote its last message to this store. */
const WRITTEN_MS = 1_795_225_100_000

const sent: { kind: string; topic: string; keys: string }[] = gunzipSync(
  readFileSync(new URL('sent.jsonl.gz', FIXTURES)),
)
  .toString()
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line))

/**
 * Opens a broker on a store that RocketMQ wrote, without RocketMQ's timer wheel and timer log.
 * @param change changes the store first
 */
function openedOn(name: string, change: (disk: MemoryDisk) => void = () => undefined): ModuleFixture {
  const disk = new MemoryDisk({ clock: new VirtualClock(WRITTEN_MS) })
  const entries = readArchive(readFileSync(new URL(`${name}.tar.gz`, FIXTURES)))
  unpack(
    entries.filter(({ path }) => !path.startsWith('timer')),
    disk,
    '/store',
  )
  change(disk)
  return ModuleFixture.open({
    host: testHost(disk, new VirtualClock(WRITTEN_MS)),
    store: { commitLogFileBytes: 1_048_576, consumeQueueFileBytes: 6000, index: undefined },
  })
}

async function keysIn(test: ModuleFixture, topic: string): Promise<string[]> {
  const keys: string[] = []
  for (let queueId = 0; queueId < 4; queueId++)
    for (const { properties } of await test.messages(topic, queueId)) keys.push(properties.get('KEYS') ?? '')
  return keys.sort()
}

describe('a store that RocketMQ wrote', () => {
  const of = (part: string): string[] =>
    sent
      .filter(({ kind }) => kind.startsWith(part))
      .map(({ keys }) => keys)
      .sort()

  it('delivers its pending delayed messages once, and not those that RocketMQ has delivered', async () => {
    const test = openedOn('store-clean')
    await test.clock.advance(1000)
    assert.deepEqual(
      await keysIn(test, 'F_DELAY'),
      of('delay').filter((key) => key.includes('done')),
    )
    assert.deepEqual(
      await keysIn(test, 'F_TIMER'),
      of('timer').filter((key) => key.includes('done')),
    )
    test.clock.pass(60 * HOUR_MS)
    await test.clock.advance(3000)
    assert.deepEqual(await keysIn(test, 'F_DELAY'), of('delay'))
    assert.deepEqual(await keysIn(test, 'F_TIMER'), of('timer'))
    await test.close()
  })

  it('does not deliver again what RocketMQ has delivered since it saved its progress [sweep]', async () => {
    const test = openedOn('store-clean', (disk) => {
      replaceFileSync(disk, '/store/config/delayOffset.json', Buffer.from('{"offsetTable":{}}'))
      const progress = Buffer.alloc(56)
      progress.writeBigInt64BE(BigInt(WRITTEN_MS - 24 * HOUR_MS))
      replaceFileSync(disk, '/store/config/timercheck', progress)
    })
    test.clock.pass(60 * HOUR_MS)
    await test.clock.advance(3000)
    assert.deepEqual(await keysIn(test, 'F_DELAY'), of('delay'))
    assert.deepEqual(await keysIn(test, 'F_TIMER'), of('timer'))
    await test.close()
  })

  it('delivers each delayed message once after a kill [sweep]', async () => {
    const test = openedOn('store-kill9')
    test.clock.pass(60 * HOUR_MS)
    await test.clock.advance(3000)
    assert.deepEqual(await keysIn(test, 'F_DELAY'), of('delay'))
    assert.deepEqual(await keysIn(test, 'F_TIMER'), of('timer'))
    await test.close()
  })
})
