import assert from 'node:assert/strict'
import { availableParallelism } from 'node:os'
import { describe, it } from 'node:test'
import { errnoError } from '../../base/host/errno-error.ts'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { readConfig } from '../config/config.ts'
import { checkForLogAtHome, shardsToStart, warnOfOtherStore } from './stored-shards.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }

function configOf(flags: Record<string, string> = {}): ReturnType<typeof readConfig> {
  const given = { environment: {}, runTime: {}, file: {}, paths: { file: '', 'run time': '' } }
  return readConfig({ ...given, flags }, log)
}

/** A disk with log files in these folders. */
function diskWith(...dirs: string[]): MemoryDisk {
  const disk = new MemoryDisk({ clock: new VirtualClock(0) })
  for (const dir of dirs) {
    disk.mkdirSync(dir)
    disk.openSync(`${dir}/${'0'.repeat(20)}`, 'create').closeSync()
  }
  return disk
}

describe('shardsToStart', () => {
  const { config } = configOf()
  const three = diskWith('./data/shard-0/commitlog', './data/shard-1/commitlog', './data/shard-2/commitlog')

  it('starts as many for `auto` as the store has, or one per core in a new store', () => {
    assert.equal(shardsToStart(three, config, 'auto'), 3)
    assert.equal(shardsToStart(diskWith(), config, 'auto'), availableParallelism())
    assert.equal(shardsToStart(diskWith(), config, undefined), undefined)
  })

  it('refuses to leave out a shard with messages, unless a setting allows it', () => {
    const start = (shardsOption?: string): unknown => shardsToStart(three, config, shardsOption)
    assert.throws(() => start('2'), {
      kind: 'badSetting',
      message: /messages in shard-2, .* --shards 3\. .*--accept-fewer-shards/,
    })
    assert.throws(() => start(), { message: /shard-0, shard-1, shard-2/ })
    assert.equal(start('4'), 4)
    const allowing = configOf({ acceptFewerShards: 'true' }).config
    assert.equal(shardsToStart(three, allowing, '2'), 2)
    assert.equal(shardsToStart(three, allowing, undefined), undefined)
  })

  it('ignores shards without messages, and does not count logs of shards on another disk as that of a single broker', () => {
    const disk = diskWith('./data/shard-0/commitlog')
    disk.mkdirSync('./data/shard-1/commitlog')
    assert.equal(shardsToStart(disk, config, '1'), 1)
    const elsewhere = configOf({ storePathCommitLog: '/disk2' }).config
    const split = diskWith('/disk2/shard-0', '/disk2/shard-1')
    for (const name of ['shard-0', 'shard-1']) split.mkdirSync(`./data/${name}/config`)
    assert.equal(shardsToStart(split, elsewhere, 'auto'), 2)
    assert.throws(() => shardsToStart(split, elsewhere, '1'), { message: /messages in shard-1/ })
  })

  it('refuses shards in the store of a single broker', () => {
    const disk = diskWith('./data/commitlog')
    assert.throws(() => shardsToStart(disk, config, 'auto'), { message: /single broker.*without --shards/ })
    assert.equal(shardsToStart(disk, config, undefined), undefined)
  })
})

describe('checkForLogAtHome', () => {
  const home = '/home/u/store/commitlog'
  const check = (disk: MemoryDisk, flags = {}): void =>
    checkForLogAtHome(disk, configOf({ storePathRootDir: '/data', ...flags }).config, '/home/u')

  it('reports the log that RocketMQ has in the home folder if only the root folder was set', () => {
    const disk = diskWith(home, '/data/consumequeue/T/0')
    assert.throws(() => check(disk), {
      message: /add --store-path-commit-log \/home\/u\/store\/commitlog$/,
    })
    check(disk, { storePathCommitLog: home })
    check(disk, { acceptLostLog: 'true' })
    check(diskWith(home, '/data/consumequeue/T/0', '/data/commitlog'))
    check(diskWith(home))
    check(diskWith('/data/consumequeue/T/0'))
  })
})

describe('noteOtherStore', () => {
  function noted(disk: MemoryDisk, flags?: Record<string, string>): string[] {
    const texts: string[] = []
    const { config: values, sources } = configOf(flags)
    warnOfOtherStore(disk, { values, sources }, '/home/u', { ...log, warn: (_, text) => texts.push(text) })
    return texts
  }

  it('reports the store in the home folder if this start would create an empty one', () => {
    const home = '/home/u/store/commitlog'
    assert.match(
      noted(diskWith(home))[0] ?? '',
      /there is a store in \/home\/u\/store: .* --store-path-root-dir \/home\/u\/store/,
    )
    assert.deepEqual(noted(diskWith()), [])
    assert.deepEqual(noted(diskWith(home, './data/commitlog')), [])
    assert.deepEqual(noted(diskWith(home), { storePathRootDir: '/new' }), [])
    for (const dir of ['/srv', '/srv/store/store', '/srv/store/data'])
      assert.match(
        noted(diskWith('/srv/store/commitlog'), { storePathRootDir: dir })[0] ?? '',
        /store in \/srv\/store:/,
      )
    const disk = diskWith(home)
    const listSync = disk.listSync.bind(disk)
    disk.listSync = (path) => {
      if (path.startsWith('/home')) throw errnoError('EACCES', 'scandir', path)
      return listSync(path)
    }
    assert.deepEqual(noted(disk), [], 'the home folder of another user')
    checkForLogAtHome(disk, configOf().config, '/home/u')
  })
})
