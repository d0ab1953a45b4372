// A broker process of bench/checksums.ts. Arguments: the store's folder, and `plain` or `checked`.
import assert from 'node:assert/strict'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { System } from '#ternmq/server/system/system.ts'
import { silentLog } from '#ternmq/store/test-kit/test-store.ts'
import { freePorts } from '../../test/harness/free-ports.ts'

/** Sent after the start, and after each `Task`. */
export interface BrokerState {
  readonly namesrv: string
  /** Passes of the scrubber until a message expires. */
  readonly passCount: number
  readonly cpuUs: number
}

export type Task = 'sync' | 'scrub'

const [storePathRootDir = '', kind] = process.argv.slice(2)
const host = realHost(silentLog)
const ports = await freePorts()
const flags = {
  namesrvPort: String(ports.namesrv),
  listenPort: String(ports.broker),
  storePathRootDir,
  scrubBytesPerSecond: '0',
}
const config = await loadConfig(host, { flags, file: undefined, isInsecureOpen: false, environment: {} })
const system = new System({ host, config, processId: process.pid, hasNamesrv: true, hasBroker: true })
await system.start()
const { store } = system.broker ?? assert.fail('the broker has not started')
if (kind === 'plain') detachChecksums()
process.on(
  'message',
  (task: Task) => void (task === 'sync' ? store.log.datasync() : scrubOnce()).then(report),
)
process.on('disconnect', () => process.exit())
report()

/** No setting turns them off. */
function detachChecksums(): void {
  store.log.observer = undefined
  store.log.files.check = undefined
  store.entryChecksums.extend = () => undefined
  store.entryChecksums.has = () => true
}

async function scrubOnce(): Promise<void> {
  const before = store.scrubber.status.checkedBytes
  await store.scrubber.runPass()
  const { checkedBytes, failure } = store.scrubber.status
  assert(!failure && checkedBytes - before >= store.log.end, `the pass is incomplete: ${failure}`)
}

function report(): void {
  const { retention, scrub } = store.settings
  const usage = process.cpuUsage()
  process.send?.({
    namesrv: `127.0.0.1:${ports.namesrv}`,
    passCount: (retention.fileReservedHours * 3_600_000) / (scrub?.intervalMs ?? Number.NaN),
    cpuUs: usage.system + usage.user,
  } satisfies BrokerState)
}
