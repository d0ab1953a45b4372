import { entryOf } from '../../../../admin/cluster-file/file-entries.ts'
import { modulePartsOf } from '../../../../admin/cluster-file/module-parts.ts'
import { MqError } from '../../../../base/errors.ts'
import { type ImportJob, isTemporary } from './import-job.ts'
import type { SourceBroker } from './source-broker.ts'

const DEFINITION_REASON = 'Copy it with ternmq export at the source, and ternmq apply at the target.'

/** Reports as failures what the other protocols keep at a TernMQ source, unless only some topics or groups are wanted. */
export async function reportModuleData(job: ImportJob, source: SourceBroker): Promise<void> {
  const { context, options, report } = job
  if (!source.held.isTernmq || options.topics !== undefined || options.groups !== undefined) return
  for (const module of await context.modules())
    for (const found of (await module.uncopiedMessages?.(source.servers, source)) ?? [])
      report.addSkipped({ what: 'messages', ...found, isFailure: true })
  await reportDefinitions(job, source)
}

async function reportDefinitions(
  { context, options, report }: ImportJob,
  source: SourceBroker,
): Promise<void> {
  const skip = (name: string, reason: string): void =>
    report.addSkipped({ what: 'definition', name, reason, isFailure: true })
  const atSource = { cluster: source.servers, dialects: context.dialects, warn: context.warn }
  for (const parts of await modulePartsOf(context))
    try {
      const held = await parts.fetch(atSource, { broker: source.address })
      const copied =
        Object.keys(held).length > 0 ? await parts.fetch(context, { cluster: options.cluster }) : {}
      for (const name of missingPaths(held, copied, '')) skip(name, DEFINITION_REASON)
    } catch (error) {
      if (!(error instanceof MqError) || isTemporary(error)) throw error
      skip(parts.keys.join(' and '), `They could not be compared with the target: ${error.message}.`)
    }
}

/** Lists the paths in a cluster file, such as `vhosts.shop.queues.jobs`, at which the target lacks a value. */
function missingPaths(held: unknown, copied: unknown, path: string): string[] {
  if (Array.isArray(held) && Array.isArray(copied)) {
    const known = new Set(copied.map((item) => JSON.stringify(item)))
    return held.every((item) => known.has(JSON.stringify(item))) ? [] : [path]
  }
  if (!(held instanceof Object) || !(copied instanceof Object)) return held === copied ? [] : [path]
  return Object.entries(held).flatMap(([key, value]) =>
    missingPaths(value, entryOf(copied as Record<string, unknown>, key), path ? `${path}.${key}` : key),
  )
}
