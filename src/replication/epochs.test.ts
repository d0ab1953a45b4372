import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../base/host/simulated/memory-disk.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { commonEnd, decodeEpochs, Epochs, encodeEpochs, epochsUpTo, isReplaced } from './epochs.ts'

function newDisk(): MemoryDisk {
  const disk = new MemoryDisk({ clock: new VirtualClock(0) })
  disk.mkdirSync('/store/ternmq')
  return disk
}

/** A broker as the model sees it: each byte of its log is unique among all that were ever written. */
class ModelBroker {
  readonly epochs = new Epochs(newDisk(), '/store')
  log: number[] = []
  /** Whether it has begun an epoch since it last followed another broker or lost messages. */
  isMaster = false

  get history(): { epochs: ReturnType<typeof epochsUpTo>; end: number } {
    return { epochs: epochsUpTo(this.epochs.list, this.log.length), end: this.log.length }
  }

  sameAs({ log }: ModelBroker): number {
    const end = Math.min(this.log.length, log.length)
    const at = this.log.findIndex((byte, index) => index >= end || byte !== log[index])
    return at < 0 ? end : at
  }

  /** Starts as a master. */
  lead(id: string): void {
    this.epochs.begin(this.log.length, id)
    this.isMaster = true
  }

  /** A power loss or a damaged end: the log has fewer messages than before. */
  lose(pick: (below: number) => number): void {
    this.log.length -= pick(Math.min(this.log.length, 8) + 1)
    this.isMaster = false
  }

  /**
   * Copies a part of the master's log, after a rebuild if this log has other messages.
   * @returns whether it had
   */
  follow(master: ModelBroker, pick: (below: number) => number): boolean {
    const same = this.sameAs(master)
    assert.equal(commonEnd(this.history, master.history) ?? 0, same)
    const hadOthers = same < this.log.length
    this.log = master.log.slice(0, same + pick(master.log.length - same + 1))
    this.epochs.replace(master.epochs.list)
    this.isMaster = false
    return hadOthers
  }
}

describe('epochs', () => {
  it('show exactly up to where two logs are the same, whoever was master and whatever was lost [sweep]', () => {
    const seen = { takeovers: 0, losses: 0, diverged: 0, continued: 0 }
    for (let seed = 1; seed <= 400; seed++) runModel(new SeededRandom(seed), seen)
    for (const [name, count] of Object.entries(seen)) assert.ok(count > 100, `${name}: ${count}`)
  })

  it('show that a master was replaced, also if it had no messages since its start', () => {
    const [master, slave] = [new ModelBroker(), new ModelBroker()]
    const idsOf = ({ epochs }: ModelBroker): string[] => epochs.list.map(({ id }) => id)
    for (const id of ['a', 'b', 'c']) master.lead(id)
    slave.epochs.replace(master.epochs.list)
    slave.lead('d')
    assert.equal(isReplaced(idsOf(master), idsOf(slave)), true)
  })

  it('have no common end without a common epoch', () => {
    const one = { epochs: [{ number: 1, start: 0, id: 'a' }], end: 10 }
    const other = { epochs: [{ number: 1, start: 0, id: 'b' }], end: 10 }
    assert.equal(commonEnd(one, other), undefined)
    assert.equal(commonEnd({ epochs: [], end: 10 }, other), undefined)
  })

  it('stay few after very many starts, and survive a restart [sweep]', () => {
    const disk = newDisk()
    const epochs = new Epochs(disk, '/store')
    for (let i = 0; i < 1500; i++) epochs.begin(100, `empty ${i}`)
    assert.deepEqual(epochs.list, [
      { number: 1499, start: 100, id: 'empty 1498' },
      { number: 1500, start: 100, id: 'empty 1499' },
    ])
    for (let i = 1; i <= 1500; i++) epochs.begin(100 + i, `used ${i}`)
    assert.equal(epochs.list.length, 1000)
    assert.deepEqual(new Epochs(disk, '/store').list, epochs.list)
    assert.deepEqual(decodeEpochs(encodeEpochs(epochs.list)), epochs.list)
  })
})

function runModel(random: SeededRandom, seen: Record<string, number>): void {
  const brokers = Array.from({ length: 4 }, () => new ModelBroker())
  let next = 0
  const pick = (below: number): number => random.u32() % below
  const write = ({ log }: ModelBroker): string => {
    for (let i = pick(6); i > 0; i--) log.push(next++)
    return 'writes'
  }
  /** @returns what has happened */
  const act = (step: number, broker: ModelBroker, other: ModelBroker): string => {
    const action = pick(5)
    if (action === 0) {
      broker.lead(`${next}-${step}`)
      write(broker)
      return 'takeovers'
    }
    if (action === 1 && broker.isMaster) return write(broker)
    if (action === 2) {
      broker.lose(pick)
      return 'losses'
    }
    if (!other.isMaster || other === broker) return 'nothing'
    return broker.follow(other, pick) ? 'diverged' : 'continued'
  }
  for (let step = 0; step < 60; step++) {
    const [broker, other] = [brokers[pick(4)], brokers[pick(4)]] as [ModelBroker, ModelBroker]
    const what = act(step, broker, other)
    seen[what] = (seen[what] ?? 0) + 1
  }
}
