import { MqError } from '../../base/errors.ts'
import type { BrokerChoice } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import type { ModuleParts, VerbContext } from '../verb.ts'
import type { ModuleChange } from './change.ts'
import { isRefusal, refusedEntryError } from './cluster-file.ts'
import { type ByName, entryOf } from './file-entries.ts'

export async function modulePartsOf(context: VerbContext): Promise<ModuleParts[]> {
  const modules = await context.modules()
  return Promise.all(modules.flatMap((module) => module.fileParts?.() ?? []))
}

/** Returns the parts of all modules. It warns of those that the user may not see, or that the broker cannot show. */
export async function fetchModuleParts(context: VerbContext, choice: BrokerChoice): Promise<ByName<object>> {
  const found = {}
  for (const parts of await modulePartsOf(context))
    try {
      Object.assign(found, await parts.fetch(context, choice))
    } catch (error) {
      if (!(error instanceof MqError && ['noPermission', 'notSupported'].includes(error.kind))) throw error
      context.warn(`${parts.keys.join(' and ')} are not exported: ${error.message}`)
    }
  return found
}

/** Makes the changes in their order. Neighbours of one kind do not depend on each other, and are sent together. */
export async function applyModuleChanges(
  changes: readonly ModuleChange[],
  applied: Set<ModuleChange>,
): Promise<void> {
  const batches: ModuleChange[][] = []
  for (const change of changes) {
    const last = batches.at(-1)
    if (last?.[0]?.what === change.what && last[0].change === change.change) last.push(change)
    else batches.push([change])
  }
  for (const batch of batches)
    await mapConcurrently(batch, async (change) => {
      try {
        await change.apply()
      } catch (error) {
        throw change.entry && isRefusal(error) ? refusedEntryError(change.entry, error) : error
      }
      applied.add(change)
    })
}

/** Lists the paths in a cluster file, such as `vhosts.shop.queues.jobs`, at which `copied` lacks a value of `held`. */
export function missingPaths(held: unknown, copied: unknown, path: string): string[] {
  if (Array.isArray(held) && Array.isArray(copied)) {
    const known = new Set(copied.map((item) => JSON.stringify(item)))
    return held.every((item) => known.has(JSON.stringify(item))) ? [] : [path]
  }
  if (!(held instanceof Object) || !(copied instanceof Object)) return held === copied ? [] : [path]
  return Object.entries(held).flatMap(([key, value]) =>
    missingPaths(value, entryOf(copied as Record<string, unknown>, key), path ? `${path}.${key}` : key),
  )
}
