import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { readConfig } from '../config/config.ts'
import { replicasToStart } from './stored-replicas.ts'
import { shardsToStart } from './stored-shards.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }

/** The numbers of shards and replicas of a start on a disk with these folders in ./data. */
function start(dirs: string[], { replicas, shards, ...flags }: Record<string, string> = {}): unknown[] {
  const disk = new MemoryDisk({ clock: new VirtualClock(0) })
  for (const dir of dirs) disk.mkdirSync(`./data/${dir}`)
  const given = { flags, environment: {}, runTime: {}, file: {}, paths: { file: '', 'run time': '' } }
  const { config } = readConfig(given, log)
  const count = shardsToStart(disk, config, shards)
  return [count, replicasToStart(disk, config, { replicas, shards: count })]
}

function group(prefix = '', numbers = [0, 1, 2]): string[] {
  return numbers.map((number) => `${prefix}replica-${number}/ternmq/raft`)
}

describe('replicasToStart', () => {
  it('continues with the members of the store, also if one is empty or new', () => {
    assert.deepEqual(start([], { replicas: '3' }), [undefined, 3])
    assert.deepEqual(start(group('', [1, 2]), { replicas: '3' }), [undefined, 3])
    assert.deepEqual(start(group(), { replicas: '5' }), [undefined, 5])
    assert.deepEqual(
      start([...group('shard-0/'), ...group('shard-1/')], { replicas: '3', shards: 'auto' }),
      [2, 3],
    )
  })

  it('refuses to leave out members', () => {
    assert.throws(() => start(group()), { message: /replica-0, replica-1, replica-2, .* --replicas 3$/ })
    assert.throws(() => start([...group('', [0, 1]), 'replica-2']), { message: /--replicas 3$/ })
    assert.throws(() => start(group(), { replicas: '2' }), { message: /in replica-2, .*remove-member/ })
    assert.throws(() => start(group('shard-0/'), { shards: '1', acceptFewerShards: 'true' }), {
      message: /^\.\/data\/shard-0 has members/,
    })
  })

  it('refuses a change between one group and shards', () => {
    assert.throws(() => start(group(), { replicas: '3', shards: '2' }), { message: /single Raft group/ })
    assert.throws(() => start(group('shard-0/'), { replicas: '3' }), { message: /add --shards 1/ })
  })

  it('says how the store of a single broker becomes a member', () => {
    assert.throws(() => start(['consumequeue/T'], { replicas: '3' }), {
      message: /move everything in \.\/data into a new folder \.\/data\/replica-0$/,
    })
    assert.throws(() => start(['shard-0/consumequeue/T'], { replicas: '3', shards: '1' }), {
      message: /\.\/data\/shard-0\/replica-0$/,
    })
    assert.throws(() => start(['ternmq/raft'], { replicas: '3' }), { message: /store of one member/ })
  })

  it('refuses invalid numbers, and the settings of another group', () => {
    for (const replicas of ['0', '10', '', 'auto'])
      assert.throws(() => start([], { replicas }), { message: /--replicas must be a number from 1 to 9/ })
    assert.throws(() => start([], { replicas: '3', dLegerPeers: 'n0-a:1' }), {
      message: /dLegerPeers is for/,
    })
    assert.throws(() => start([], { replicas: '3', brokerRole: 'SLAVE' }), { message: /SLAVE is for/ })
  })
})

describe('a start of a Raft group with authentication', () => {
  it('is refused without haSecret before any member starts', () => {
    assert.throws(() => start([], { replicas: '3', authenticationEnabled: 'true' }), /needs haSecret/)
  })
})
