import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { FaultyDisk } from '#ternmq/base/host/simulated/faulty-disk.ts'
import type { Host } from '#ternmq/base/host.ts'
import { ModuleFixture } from '#ternmq/modules/test-kit/module-fixture.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { System } from '#ternmq/server/system/system.ts'
import { testHost } from '#ternmq/store/test-kit/test-store.ts'
import { freePorts } from '../harness/free-ports.ts'

const COUNT = 1000

/** Each reading takes 5 ms, so that every step of a recovery fills a turn. */
class SlowMachineClock extends RealClock {
  #extraMs = 0

  override monoMs(): number {
    this.#extraMs += 5
    return super.monoMs() + this.#extraMs
  }
}

/** Returns a host with the store of a killed broker. */
async function killed(): Promise<Host> {
  const disk = new FaultyDisk({ clock: new RealClock() })
  const test = ModuleFixture.open({ host: testHost(disk), store: { commitLogFileBytes: 1024 * 1024 } })
  test.topic('T')
  for (let i = 0; i < COUNT; i++) await test.send({ topic: 'T' })
  const host = testHost(disk.afterProcessKill())
  return { ...host, clock: new SlowMachineClock(), net: new RealNet(host.log) }
}

async function systemOf(host: Host, settings: Readonly<Record<string, string>>): Promise<System> {
  const flags = { storePathRootDir: '/store', mappedFileSizeCommitLog: '1MiB', listenPort: '0', ...settings }
  const line = { flags, file: undefined, isInsecureOpen: false, environment: {} }
  const config = await loadConfig(host, { ...line, hasBroker: true })
  return new System({ host, config, processId: 1, hasNamesrv: false, hasBroker: true })
}

describe('a long recovery', () => {
  for (const isMember of [false, true])
    it(`of a ${isMember ? 'Raft member' : 'broker'} lets other work run, and ends at a stop`, async (t) => {
      const host = await killed()
      const dLegerPeers = `n0-127.0.0.1:${(await freePorts()).broker}`
      const group = { enableDLegerCommitLog: 'true', dLegerGroup: 'g', dLegerSelfId: 'n0', dLegerPeers }
      const settings = isMember ? group : {}
      const stopped = await systemOf(host, settings)
      const started = stopped.start()
      const failed = assert.rejects(started, { kind: 'shuttingDown' })
      while (!stopped.isRecovering && !stopped.isReady) await Promise.race([started, turn()])
      await stopped.close()
      await failed
      const next = await systemOf(host, settings)
      t.after(() => next.close())
      await next.start()
      assert.equal(next.isRecovering, false)
      assert.equal(next.broker?.store.queues.existing('T', 0)?.maxOffset, COUNT)
    })
})
