import type { HostPage } from '../../../amqp/model/types/host-reports.ts'
import type { DeviceMessage, RetainedDeletion } from '../../model/types/admin-reports.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { deletion } from '../../../../admin/deletion.ts'
import { bodyBytes, listOptions, pageTable } from '../../../amqp/admin/commands/host-rows.ts'
import { text, textOr } from '../../../../admin/option.ts'
import { counted } from '../../../../admin/output/rows.ts'
import { unlessRefused } from '../../../../admin/reports/survey.ts'
import { messageCells } from './message-cells.ts'
import { askSessions, brokerOptions, needs, sessionsAddress, topicFilter } from './session-calls.ts'
import { done, NothingDeletedError, type Verb, verb } from '../../../../admin/verb.ts'

const empty = 'No retained messages were found.'

const tree = verb('retained', 'tree', {
  about: 'show one level of the tree of retained messages',
  empty,
  needs,
  positional: ['branch'],
  options: {
    branch: text('branch', 'a branch of the result, such as home/kitchen/ (default: the first level)'),
    ...listOptions,
    ...brokerOptions,
  },
  run: async (context, input) =>
    pageTable(await askSessions(context, RequestCode.TERN_LIST_RETAINED_BRANCHES, input), input, {
      shown: ['branch', 'messages', 'bodyBytes'],
      spare: [],
    }),
})

const list = verb('retained', 'list', {
  about: 'show the retained messages that match a filter',
  empty,
  needs,
  positional: ['topicFilter'],
  options: {
    topicFilter: textOr('#', 'filter', topicFilter.about),
    ...listOptions,
    bodyBytes,
    ...brokerOptions,
  },
  async run(context, input) {
    const page = await askSessions<HostPage<DeviceMessage>>(context, RequestCode.TERN_LIST_RETAINED, input)
    const items = page.items.map((message) => messageCells(context, message, input.bodyBytes))
    return pageTable({ ...page, items }, input, {
      shown: ['topicName', 'received', 'qos', 'body'],
      spare: ['qos', 'received'],
    })
  },
})

const remove = deletion('retained', 'delete', {
  about: 'delete the retained messages that match a filter',
  needs,
  positional: ['topicFilter'],
  options: { topicFilter, ...brokerOptions },
  destroys: (input) => input.topicFilter,
  effect,
  async question(context, input) {
    const code = RequestCode.TERN_LIST_RETAINED
    const found = await unlessRefused(askSessions<HostPage<never>>(context, code, { ...input, max: 0 }))
    return effect(input) + (found ? ` Messages: ${found.total}.` : '')
  },
  async run(context, input) {
    const fields = { ...input, broker: await sessionsAddress(context, input) }
    let messages = 0
    let part: RetainedDeletion
    do {
      part = await askSessions(context, RequestCode.TERN_DELETE_RETAINED, fields)
      messages += part.messages
    } while (!part.isComplete && !context.signal.aborted)
    if (messages === 0)
      throw new NothingDeletedError('notFound', `No retained message matches ${input.topicFilter}.`)
    return done(`Deleted ${counted(messages, 'retained message')}.`, { isMissing: false, messages })
  },
})

export const retainedVerbs: readonly Verb[] = [tree, list, remove]

function effect(input: { readonly topicFilter: string }): string {
  return `This deletes the retained messages that match ${input.topicFilter}.`
}
