import { measureDisk } from '../../admin/reports/capacity/disk-speed.ts'
import type { Machine } from '../../admin/reports/capacity/machine.ts'
import { measureLoopback } from '../../admin/reports/capacity/network-speed.ts'
import { startTrialBrokers, type TrialSandbox } from '../../admin/reports/capacity/trial-brokers.ts'
import { measureMachine } from '../../base/host/real/machine-facts.ts'
import { TrialFolder } from '../../base/host/real/trial-folder.ts'
import type { Host } from '../../base/host.ts'
import { freePort } from '../system/free-ports.ts'
import { TrialProcess } from './trial-process.ts'

/** Returns the benchmark interface to the local machine, for `ternmq bench --capacity`. */
export function thisMachine(host: Host, signal: AbortSignal): Machine {
  return {
    facts: (dir) => measureMachine(host, dir),
    measureDisk: async (dir, limits) => {
      const folder = new TrialFolder(dir)
      return measureDisk(host, `${folder.path}/disk`, limits).finally(() => folder.remove())
    },
    measureLoopback: (ms) => measureLoopback(host, ms),
    startBrokers: (dir, shape) => startTrialBrokers(host, { site: trialSandboxIn(host, dir), shape, signal }),
    randomBytes: (count) => host.random.bytes(count),
  }
}

function trialSandboxIn(host: Host, dir: string): TrialSandbox {
  const folder = new TrialFolder(dir)
  return {
    start: (command, settings) => new TrialProcess(folder, command, settings),
    freePort: (address, planned) => freePort(host, address, planned),
    remove: () => folder.remove(),
  }
}
