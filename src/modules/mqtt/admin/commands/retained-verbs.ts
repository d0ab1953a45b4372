import { deletion } from '../../../../admin/deletion.ts'
import { text, textOr } from '../../../../admin/option.ts'
import { countText } from '../../../../admin/output/rows.ts'
import { unlessRefused } from '../../../../admin/reports/reporting-cluster.ts'
import { done, NothingDeletedError, type Verb, verb } from '../../../../admin/verb.ts'
import { bodyBytes, listOptions, pageTable } from '../../../amqp/admin/commands/vhost-rows.ts'
import type { VhostPage } from '../../../amqp/model/types/vhost-reports.ts'
import type { DeviceMessage, RetainedDeletion } from '../../model/types/admin-reports.ts'
import { sessionCalls } from '../calls.ts'
import { messageCells } from './message-cells.ts'
import {
  askSessions,
  brokerOptions,
  sessionsAddress,
  topicFilter,
  versionRequirement,
} from './session-calls.ts'

const noResultsText = 'No retained messages were found.'

const treeVerb = verb('retained', 'tree', {
  about: 'show one level of the tree of retained messages',
  empty: noResultsText,
  needs: versionRequirement,
  positional: ['branch'],
  options: {
    branch: text('branch', 'a branch of the result, such as home/kitchen/ (default: the first level)'),
    ...listOptions,
    ...brokerOptions,
  },
  api: { changes: false, rows: 'RetainedBranch', record: 'ListSize' },
  mcp: { about: 'One level of the names of retained MQTT messages, with their numbers.', paging: 'own' },
  run: async (context, input) =>
    pageTable(await askSessions(context, sessionCalls.TERN_LIST_RETAINED_BRANCHES, input), input, {
      shown: ['branch', 'messages', 'bodyBytes'],
      spare: [],
    }),
})

const listVerb = verb('retained', 'list', {
  about: 'show the retained messages that match a filter',
  empty: noResultsText,
  needs: versionRequirement,
  positional: ['topicFilter'],
  options: {
    topicFilter: textOr('#', 'filter', topicFilter.about),
    ...listOptions,
    bodyBytes,
    ...brokerOptions,
  },
  api: { changes: false, rows: 'MqttMessage', record: 'ListSize' },
  mcp: { about: 'The retained MQTT messages that match a filter.', paging: 'own' },
  async run(context, input) {
    const page = await askSessions<VhostPage<DeviceMessage>>(context, sessionCalls.TERN_LIST_RETAINED, input)
    const items = page.items.map((message) => messageCells(context, message, input.bodyBytes))
    return pageTable({ ...page, items }, input, {
      shown: ['topicName', 'received', 'qos', 'body'],
      spare: ['qos', 'received'],
    })
  },
})

const deleteVerb = deletion('retained', 'delete', {
  about: 'delete the retained messages that match a filter',
  needs: versionRequirement,
  positional: ['topicFilter'],
  options: { topicFilter, ...brokerOptions },
  destroys: (input) => input.topicFilter,
  effect: deletionWarning,
  async question(context, input) {
    const code = sessionCalls.TERN_LIST_RETAINED
    const found = await unlessRefused(askSessions<VhostPage<never>>(context, code, { ...input, max: 0 }))
    return deletionWarning(input) + (found ? ` Messages: ${found.total}.` : '')
  },
  api: { changes: true, record: 'DeletedItem' },
  mcp: { about: 'Deletes the retained MQTT messages that match a filter. This cannot be undone.' },
  async run(context, input) {
    const fields = { ...input, broker: await sessionsAddress(context, input) }
    let messages = 0
    let part: RetainedDeletion
    do {
      part = await askSessions(context, sessionCalls.TERN_DELETE_RETAINED, fields)
      messages += part.messages
    } while (!part.isComplete && !context.signal.aborted)
    if (messages === 0)
      throw new NothingDeletedError('notFound', `No retained message matches ${input.topicFilter}.`)
    return done(`Deleted ${countText(messages, 'retained message')}.`, { isMissing: false, messages })
  },
})

export const retainedVerbs: readonly Verb[] = [treeVerb, listVerb, deleteVerb]

function deletionWarning(input: { readonly topicFilter: string }): string {
  return `This deletes the retained messages that match ${input.topicFilter}.`
}
