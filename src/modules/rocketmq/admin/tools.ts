import { type BrokerAddress, isForbidden } from '../../../admin/cluster/cluster.ts'
import { NO_PERMISSION_REMEDY, type Report } from '../../../admin/doctor/report.ts'
import { staticTopicsAt } from '../../../admin/topics/static-mappings.ts'
import type { ModuleTools, VerbContext } from '../../../admin/verb.ts'
import { MqError } from '../../../base/errors.ts'
import { StaticTopicChange } from './static-topics/static-change.ts'

export const rocketmqTools: ModuleTools = { checkCluster: checkStaticTopics }

/** Checks that each static topic on these masters has all its brokers running, and no interrupted queue move. */
async function checkStaticTopics(
  context: VerbContext,
  masters: readonly BrokerAddress[],
  report: Report,
): Promise<void> {
  try {
    for (const topic of await staticTopicsAt(context.cluster, masters))
      await checkTopic(context, topic, report)
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    const todo = isForbidden(error) ? NO_PERMISSION_REMEDY : 'check the other findings first'
    report('static topics', `could not be checked: ${error.message}`, todo)
  }
}

async function checkTopic(context: VerbContext, topic: string, report: Report): Promise<void> {
  const what = `static topic ${topic}`
  const { layout, missing } = await StaticTopicChange.read(context, topic)
  if (missing.length > 0)
    report(
      what,
      `has a part on ${missing.join(', ')}, where no master runs. Consumers can be stuck`,
      `start ${missing.join(', ')}`,
    )
  else if (layout.moving.length > 0) report(what, 'a move is not complete', 'run ternmq topic remap again')
  else report(what, 'all its brokers run')
}
