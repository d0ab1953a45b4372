import assert from 'node:assert/strict'
import { mqadminEntries } from '#ternmq/admin/cli/mqadmin.ts'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { RealRandom } from '#ternmq/base/host/real/real-random.ts'
import { MemoryDisk } from '#ternmq/base/host/simulated/memory-disk.ts'
import { RocketmqGateway } from '#ternmq/modules/rocketmq/remoting/rocketmq-gateway.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { verbs } from '#ternmq/server/offers.ts'
import { System } from '#ternmq/server/system/system.ts'
import { ALL_CODES } from '#ternmq/server/test-kit/test-requests.ts'
import type { SupportedRequests } from '../scripts/docs/compatibility-doc.ts'

const silent = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
}

/**
 * Returns the request codes that a broker and a NameServer support, and the commands of mqadmin.
 * Starts a system in memory for this.
 */
export async function supportedRequests(): Promise<SupportedRequests> {
  const clock = new RealClock()
  const disk = new MemoryDisk({ clock })
  const parts = { clock, disk, log: silent, net: new RealNet(silent), random: new RealRandom() }
  const host = { ...parts, memoryBytes: 1024 ** 3 }
  const flags = { namesrvPort: '0', listenPort: '0', mappedFileSizeCommitLog: '65536' }
  const config = await loadConfig(host, { flags, file: undefined, isInsecureOpen: false, environment: {} })
  const system = new System({ host, config, processId: 1, hasNamesrv: true, hasBroker: true })
  await system.start()
  const gateway = system.listeners?.port('rocketmq').gateway
  assert.ok(gateway instanceof RocketmqGateway && system.namesrv)
  const codes = { brokerCodes: gateway.codes, namesrvCodes: system.namesrv.codes }
  await system.close()
  return { ...codes, mqadmin: mqadminEntries(verbs), allCodes: ALL_CODES }
}
