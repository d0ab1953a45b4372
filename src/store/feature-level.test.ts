import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { readFile, replaceFileSync } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import { MemoryDisk } from '../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { CATALOGUE_FEATURE, RELEASE, RELEASE_0_2, type Release, ROCKETMQ_RELEASE } from '../base/release.ts'
import { FIRST_LEVEL } from '../protocol/model/group-features.ts'
import { FeatureLevel } from './feature-level.ts'
import { checkStoreFormat } from './store-format.ts'
import { silentLog } from './test-kit/test-store.ts'

const PATH = '/store/ternmq/format.json'
const BATCHES = { name: 'batches', level: 2 }
const release = { ...RELEASE, level: 2, features: [BATCHES.name] }

function emptyDisk() {
  const disk = new MemoryDisk({ clock: new VirtualClock(0) })
  disk.mkdirSync('/store/ternmq')
  return disk
}

function open(disk: MemoryDisk, logEnd = 0, program: Release = release) {
  const host = { disk, log: silentLog, release: program }
  const features = new FeatureLevel(host, '/store')
  features.open(checkStoreFormat(host, '/store'), logEnd)
  return features
}

describe('FeatureLevel', () => {
  it('is the newest in a new store, whose format stays 1', () => {
    const disk = emptyDisk()
    open(disk)
    assert.deepEqual(open(disk, 100).state, { ...FIRST_LEVEL, level: 2 })
  })

  it('is 1 in a store with messages, with topics, or with the format file of 0.2.0', () => {
    assert.deepEqual(open(emptyDisk(), 100).state, FIRST_LEVEL)
    for (const path of ['/store/config/topics.json', PATH]) {
      const disk = emptyDisk()
      disk.mkdirSync('/store/config')
      replaceFileSync(disk, path, Buffer.from('{"format":1,"neededVersion":"0.1.0"}'))
      assert.deepEqual(open(disk).state, FIRST_LEVEL, path)
    }
  })

  it('refuses a feature below its level, and names the command', () => {
    const features = open(emptyDisk(), 100)
    assert.equal(features.allows(BATCHES), false)
    assert.throws(() => features.use(BATCHES), {
      kind: 'notSupported',
      message: /^batches needs feature level 2, .* ternmq cluster upgrade$/,
    })
    assert.deepEqual(features.state, FIRST_LEVEL)
  })

  it('refuses a first use like a message if the disk fails, and saves it later', (t) => {
    const disk = emptyDisk()
    const features = open(disk)
    const rename = t.mock.method(disk, 'renameSync', () => assert.fail('EIO'))
    assert.throws(() => features.use(BATCHES), { kind: 'notWritable', message: /batches: EIO/ })
    assert.deepEqual(features.state.used, [])
    rename.mock.restore()
    features.use(BATCHES)
    assert.deepEqual(open(disk).state.used, [BATCHES.name])
  })

  it('raises the format at the first use, not at the upgrade, and in the backup file too', () => {
    const disk = emptyDisk()
    const formats = () => [PATH, `${PATH}.bak`].map((path) => JSON.parse(String(readFile(disk, path))).format)
    const features = open(disk, 100)
    features.upgrade(2)
    assert.deepEqual(formats(), [1, 1])
    features.use(BATCHES)
    assert.deepEqual(formats(), [2, 2])
    assert.throws(() => checkStoreFormat({ disk, release: RELEASE_0_2 }, '/store'), /needs TernMQ 0\.12\.0/)
    assert.throws(() => checkStoreFormat({ disk }, '/store'), { kind: 'storeTooNew', message: /batches/ })
  })

  it('does not use a feature if the format cannot be saved', (t) => {
    const disk = emptyDisk()
    const features = open(disk)
    t.mock.method(disk, 'renameSync', () => assert.fail('EIO'), { times: 1 })
    assert.throws(() => features.use(BATCHES), /EIO/)
    features.use(BATCHES)
    assert.equal(open(disk).state.format, 2)
  })

  it('falls for an older replica of a new group, but not after an upgrade or a use', () => {
    const disk = emptyDisk()
    open(disk).admit(ROCKETMQ_RELEASE)
    assert.equal(open(disk).allows(BATCHES), false)
    open(disk).upgrade(2)
    assert.throws(() => open(disk).admit(ROCKETMQ_RELEASE), /RocketMQ does not support feature level 2/)
    const used = open(emptyDisk())
    used.use(BATCHES)
    assert.throws(() => used.admit(RELEASE_0_2), /TernMQ 0\.2\.0 does not support feature level 2/)
    assert.throws(() => used.admit(RELEASE), /does not support batches/)
  })

  for (const isSlaveFirst of [true, false])
    it(`keeps a RocketMQ slave that connects ${isSlaveFirst ? 'before' : 'after'} the use of a table feature`, () => {
      const disk = emptyDisk()
      const restarted = () => open(disk, 0, RELEASE)
      if (isSlaveFirst) restarted().admit(ROCKETMQ_RELEASE)
      restarted().use(CATALOGUE_FEATURE)
      restarted().admit(ROCKETMQ_RELEASE)
      assert.deepEqual([restarted().allows(CATALOGUE_FEATURE), restarted().allows(BATCHES)], [true, false])
      assert.throws(() => restarted().admit(RELEASE_0_2), /TernMQ 0\.2\.0 does not support catalogue/)
      assert.throws(() => open(disk, 0, RELEASE_0_2), /has format 7, which needs TernMQ 0\.12\.0/)
    })

  it('allows a table feature beside an older TernMQ replica only after an upgrade', () => {
    const features = open(emptyDisk(), 0, RELEASE)
    for (const replica of [ROCKETMQ_RELEASE, RELEASE_0_2, ROCKETMQ_RELEASE]) features.admit(replica)
    assert.throws(() => features.use(CATALOGUE_FEATURE), { kind: 'notSupported' })
    features.upgradeTables(CATALOGUE_FEATURE.level)
    features.use(CATALOGUE_FEATURE)
    assert.equal(features.refusalOf(ROCKETMQ_RELEASE), undefined)
  })

  it('lets the previous release open a store, until the group is upgraded', () => {
    const previous = { ...RELEASE, version: '0.12.0', level: RELEASE.level - 1 }
    for (const creator of [previous, RELEASE]) {
      const disk = emptyDisk()
      open(disk, 0, creator).use(CATALOGUE_FEATURE)
      assert.equal(open(disk, 100, RELEASE).state.level, creator.level)
      assert.deepEqual(open(disk, 100, previous).state.used, [CATALOGUE_FEATURE.name])
      open(disk, 100, RELEASE).upgrade(RELEASE.level)
      assert.throws(() => open(disk, 100, previous), {
        kind: 'storeTooNew',
        message: new RegExp(`Replace it with TernMQ ${RELEASE.version} or newer`),
      })
    }
  })

  it('follows an older master down, unless the group was upgraded', () => {
    const features = open(emptyDisk())
    features.follow(FIRST_LEVEL)
    assert.equal(features.state.level, 1)
    features.upgrade(2)
    features.follow(FIRST_LEVEL)
    assert.equal(features.state.level, 2)
  })

  it('never adds a feature to a released level, whose groups would use it before all replicas have it', () => {
    const featuresByLevel: Record<number, string[]> = {
      1: [],
      2: [],
      3: [],
      4: [
        'client-pull-quotas',
        'early-times',
        'hashed-users',
        'long-names',
        'separate-retries',
        'time-type-ranges',
      ],
      5: ['segments', 'whole-batches'],
      6: ['host-users', 'queues'],
      7: ['catalogue'],
      8: ['consumer-protocol', 'kafka-cluster', 'share-groups'],
      9: ['tiered'],
      10: ['jms'],
      11: ['held-records', 'temporary-names'],
      12: [
        'deleted-letters',
        'local-topics',
        'unified-rights',
        'queue-rules',
        'topic-rules',
        'undecided-runs',
        'wide-offsets',
      ],
    }
    assert.equal(Object.keys(featuresByLevel).length, RELEASE.level)
    assert.deepEqual(RELEASE.features, Object.values(featuresByLevel).flat().sort())
  })

  it('keeps a used feature whatever a master says, and refuses what it does not support', () => {
    const features = open(emptyDisk())
    features.use(BATCHES)
    const { state } = features
    features.adopt(FIRST_LEVEL)
    assert.throws(() => features.adopt({ ...state, used: ['segments'] }), { kind: 'storeTooNew' })
    assert.throws(() => features.upgrade(3), { kind: 'storeTooNew' })
    assert.deepEqual(features.state, state)
  })

  it('reads any format file as a consistent state, or refuses it [sweep]', () => {
    const value = fc.oneof(
      { arbitrary: fc.integer({ min: -1, max: 3 }), weight: 5 },
      { arbitrary: fc.jsonValue(), weight: 1 },
    )
    const file = fc.record(
      { format: value, level: value, levelMin: value, used: fc.oneof(fc.constant([]), value) },
      { requiredKeys: ['format'] },
    )
    const property = fc.property(file, (content) => {
      const disk = emptyDisk()
      replaceFileSync(disk, PATH, Buffer.from(JSON.stringify(content)))
      try {
        const { format, level, levelMin } = open(disk).state
        return format >= 1 && format <= levelMin && levelMin <= level
      } catch (error) {
        return error instanceof MqError && ['storeTooNew', 'storeUnreadable'].includes(error.kind)
      }
    })
    fc.assert(property, { seed: 1, numRuns: 500 })
  })
})
