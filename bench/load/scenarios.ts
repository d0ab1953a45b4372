import type { FlushDiskType } from '../peer/server-plan.ts'

/** The scenarios of `all`, ordered so that they disturb each other least. */
const allScenarios = [
  ...[
    'send-sync-1',
    'send-sync-64',
    'send-sync-64-1k',
    'send-async-100',
    'send-async',
    'send-batch',
    'send-oneway',
  ],
  ...['consume-backlog-128', 'consume-backlog-1k', 'consume-tuned-128', 'consume-tuned-1k'],
  ...[
    'pull-raw',
    'pull-raw-128',
    'fan-out',
    'e2e-1k',
    'e2e-10k',
    'tx',
    'delay-1',
    'fan-out-live',
    'many-topics',
  ],
  'sync-flush',
]

/** Scenarios that `npm run bench` measures by default: about 17 minutes in three runs. */
export const defaultScenarios: readonly string[] = [
  ...['send-sync-1', 'send-sync-64', 'send-sync-64-1k', 'send-async', 'send-batch'],
  ...['consume-backlog-128', 'pull-raw', 'e2e-1k'],
]

/** Workloads of the OpenMessaging Benchmark, at lower rates and with one client on each side. */
const ombScenarios = ['omb-1k', 'omb-100', 'omb-64k', 'omb-backlog', 'omb-100-topics', 'omb-1000-topics']

/** Every load of the driver except prewarm. */
const loads = [...allScenarios, 'send-64k', ...ombScenarios]

const sets = new Map<string, readonly string[]>([
  ['all', allScenarios],
  ['omb', ombScenarios],
  ['secure', ['-tls', '', '-acl', '-acl-tls'].map((ending) => `send-sync-64-1k${ending}`)],
])

/** @throws RangeError if a name in the comma separated list is neither a scenario nor a set of them */
export function scenarioNames(list: string): readonly string[] {
  const names = list.split(',').flatMap((name) => sets.get(name) ?? name)
  const unknown = names.find((name) => !loads.includes(partsOf(name).load))
  if (unknown !== undefined)
    throw new RangeError(`--scenarios: there is no scenario ${unknown}. Scenarios: ${loads.join(' ')}`)
  return [...new Set(names)]
}

/** A load of the driver, and the settings under which it is measured. */
export interface ScenarioParts {
  readonly load: string
  readonly flushDiskType: FlushDiskType
  readonly hasUsers: boolean
  readonly hasTls: boolean
}

/** The name of a scenario is that of its load, optionally followed by `-acl`, `-tls` or `-acl-tls`. */
export function partsOf(scenario: string): ScenarioParts {
  const [, load = '', acl, tls] = /^(.*?)(-acl)?(-tls)?$/.exec(scenario) ?? []
  const flushDiskType = load === 'sync-flush' ? 'SYNC_FLUSH' : 'ASYNC_FLUSH'
  return { load, flushDiskType, hasUsers: acl !== undefined, hasTls: tls !== undefined }
}
