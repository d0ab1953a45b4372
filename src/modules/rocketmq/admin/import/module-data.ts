import type { BrokerChoice } from '../../../../admin/cluster/cluster.ts'
import { missingPaths, modulePartsOf } from '../../../../admin/cluster-file/module-parts.ts'
import { Dialects } from '../../../../admin/dialects/dialects.ts'
import type { ModuleParts } from '../../../../admin/verb.ts'
import { MqError } from '../../../../base/errors.ts'
import { type ImportJob, isTemporary } from './import-job.ts'
import type { SourceBroker } from './source-broker.ts'
import type { TargetBroker } from './target-broker.ts'

const DEFINITION_REASON =
  'Copy it with ternmq export at the source, and ternmq apply at the target. Devices need their passwords there: add them to the file, or use ternmq device import.'

const GRANT_REASON =
  'The target gives a user of the source a RabbitMQ permission, tag or MQTT rule that the source does not. Compare ternmq export of both, and remove it at the target.'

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
  await reportDefinitions(job, { broker: source.address })
}

/**
 * Reports the definitions that the target lacks. With `limitsOf`, only those that limit these users. With `grantsOf`,
 * instead what only the target allows these users.
 * @returns whether there is none to report
 */
export async function reportDefinitions(
  { context, options, report, source: servers }: ImportJob,
  source: BrokerChoice,
  only: { readonly limitsOf?: ReadonlySet<string>; readonly grantsOf?: ReadonlySet<string> } = {},
): Promise<boolean> {
  let isSame = true
  const skip = (name: string, reason: string): void => {
    isSame = false
    report.addSkipped({ what: only.grantsOf ? 'permission' : 'definition', name, reason, isFailure: true })
  }
  const dialects = new Dialects(context.dialects.all, context.clock, servers.client)
  const atSource = { at: { cluster: servers, dialects, warn: context.warn }, choice: source }
  const atTarget = { at: context, choice: { cluster: options.cluster } }
  const [one, other, difference] = only.grantsOf
    ? [atTarget, atSource, GRANT_REASON]
    : [atSource, atTarget, DEFINITION_REASON]
  const isOfUsers = (only.limitsOf ?? only.grantsOf) !== undefined
  const lackedByOther = async (parts: ModuleParts, held: object): Promise<string[]> =>
    Object.keys(held).length > 0 ? missingPaths(held, await parts.fetch(other.at, other.choice), '') : []
  for (const parts of await modulePartsOf(context))
    try {
      const held = await parts.fetch(one.at, { ...one.choice, ...only, skipUsers: options.skipUsers })
      for (const name of await lackedByOther(parts, held)) skip(name, difference)
    } catch (error) {
      if (!(error instanceof MqError) || isTemporary(error)) throw error
      // A source that cannot list its definitions is too old to apply them to users with policies.
      if (isOfUsers && error.kind === 'notSupported') continue
      skip(parts.keys.join(' and '), `They could not be compared with the target: ${error.message}.`)
    }
  return isSame
}
