import type { BrokerAddress } from '../../../../admin/cluster/cluster.ts'
import { missingPaths, modulePartsOf } from '../../../../admin/cluster-file/module-parts.ts'
import { Dialects } from '../../../../admin/dialects/dialects.ts'
import { MqError } from '../../../../base/errors.ts'
import { type ImportJob, isTemporary } from './import-job.ts'
import type { SourceBroker } from './source-broker.ts'
import type { TargetBroker } from './target-broker.ts'

const DEFINITION_REASON =
  'Copy it with ternmq export at the source, and ternmq apply at the target. Devices need their passwords there: add them to the file, or use ternmq device import.'

/** Reports as failures what the other protocols keep at a TernMQ source, unless only some topics or groups are wanted. */
export async function reportModuleData(
  job: ImportJob,
  source: SourceBroker,
  target: TargetBroker,
): Promise<void> {
  const { context, options, report } = job
  if (!source.held.isTernmq || options.topics !== undefined || options.groups !== undefined) return
  for (const module of await context.modules())
    for (const found of (await module.uncopiedMessages?.(source.servers, source, target)) ?? [])
      report.addSkipped({ what: 'messages', ...found, isFailure: true })
  await reportDefinitions(job, source)
}

/** Reports the definitions that the target lacks. @param limitsOf only those that limit these users */
export async function reportDefinitions(
  { context, options, report, source: servers }: ImportJob,
  source: BrokerAddress,
  limitsOf?: ReadonlySet<string>,
): Promise<void> {
  const skip = (name: string, reason: string): void =>
    report.addSkipped({ what: 'definition', name, reason, isFailure: true })
  const dialects = new Dialects(context.dialects.all, context.clock, servers.client)
  const atSource = { cluster: servers, dialects, warn: context.warn }
  for (const parts of await modulePartsOf(context))
    try {
      const held = await parts.fetch(atSource, {
        broker: source.address,
        skipUsers: options.skipUsers,
        limitsOf,
      })
      const copied =
        Object.keys(held).length > 0 ? await parts.fetch(context, { cluster: options.cluster }) : {}
      for (const name of missingPaths(held, copied, '')) skip(name, DEFINITION_REASON)
    } catch (error) {
      if (!(error instanceof MqError) || isTemporary(error)) throw error
      // A source that cannot list its definitions is too old to apply them to users with policies.
      if (limitsOf && error.kind === 'notSupported') continue
      skip(parts.keys.join(' and '), `They could not be compared with the target: ${error.message}.`)
    }
}
