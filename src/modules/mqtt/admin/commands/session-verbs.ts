import { deletion } from '../../../../admin/deletion.ts'
import { oneOf, optionalOneOf, required, text } from '../../../../admin/option.ts'
import { countText, timeCells } from '../../../../admin/output/rows.ts'
import { unlessRefused } from '../../../../admin/reports/reporting-cluster.ts'
import {
  done,
  NothingDeletedError,
  record,
  type Verb,
  type VerbContext,
  verb,
} from '../../../../admin/verb.ts'
import { listOptions, pageTable, rowOf } from '../../../amqp/admin/commands/vhost-rows.ts'
import type { JsonTable, VhostPage } from '../../../amqp/model/types/vhost-reports.ts'
import { SESSION_ORDERS, SESSION_STATES, type SessionRow } from '../../model/types/admin-reports.ts'
import { sessionCalls } from '../calls.ts'
import { askSessions, brokerOptions, versionRequirement } from './session-calls.ts'

const clientIdOption = required('client-id', 'client id of the session')
const sessionVerbDefaults = {
  needs: versionRequirement,
  positional: ['session'],
  options: { session: clientIdOption, ...brokerOptions },
} as const

const listVerb = verb('session', 'list', {
  about: 'list MQTT sessions with their subscriptions and backlog',
  empty: 'No sessions were found.',
  needs: versionRequirement,
  options: {
    sort: oneOf('name', SESSION_ORDERS, 'order of the rows. Large figures come first'),
    state: optionalOneOf(SESSION_STATES, 'only sessions in this state'),
    owner: text('user', 'only sessions of this user'),
    ...listOptions,
    ...brokerOptions,
  },
  api: { changes: false, rows: 'MqttSession', record: 'ListSize' },
  mcp: {
    about: 'MQTT sessions by client id. Sort by backlog or dropped to find devices that miss messages.',
    paging: 'own',
  },
  async run(context, input) {
    const page = await askSessions<VhostPage<SessionRow>>(context, sessionCalls.TERN_LIST_SESSIONS, input)
    return pageTable({ ...page, items: page.items.map((row) => cellsOf(context, row)) }, input, {
      shown: [
        'session',
        'state',
        'since',
        'user',
        'address',
        'subscriptions',
        'backlog',
        'bytes',
        'dropped',
        'inPerSecond',
        'outPerSecond',
      ],
      spare: ['address', 'since', 'bytes', 'outPerSecond', 'inPerSecond', 'user'],
    })
  },
})

const showVerb = verb('session', 'show', {
  about: 'show the connection, backlog and expiry of a session',
  ...sessionVerbDefaults,
  api: { changes: false, record: 'MqttSession' },
  run: async (context, input) =>
    record(rowOf(cellsOf(context, await askSessions(context, sessionCalls.TERN_GET_SESSION, input)))),
})

const subscriptions = verb('session', 'subscriptions', {
  about: 'list the subscriptions of a session',
  empty: 'No subscriptions were found.',
  ...sessionVerbDefaults,
  options: { session: clientIdOption, ...listOptions, ...brokerOptions },
  api: { changes: false, rows: 'MqttSubscription', record: 'ListSize' },
  mcp: { about: 'The filters of one MQTT session.', paging: 'own' },
  run: async (context, input) =>
    pageTable(await askSessions(context, sessionCalls.TERN_LIST_SESSION_FILTERS, input), input, {
      shown: ['filter', 'qos', 'isNoLocal', 'keepsRetain', 'identifier'],
      spare: ['identifier', 'keepsRetain', 'isNoLocal'],
    }),
})

const sharedVerb = verb('session', 'shared', {
  about: 'list shared subscriptions with their members and backlog',
  empty: 'No subscriptions were found.',
  needs: versionRequirement,
  options: { ...listOptions, ...brokerOptions },
  api: { changes: false, rows: 'SharedSubscription', record: 'ListSize' },
  run: async (context, input) =>
    pageTable(await askSessions(context, sessionCalls.TERN_LIST_SHARED_FILTERS, input), input, {
      shown: ['filter', 'members', 'connected', 'backlog'],
      spare: [],
    }),
})

const disconnectVerb = verb('session', 'disconnect', {
  about: 'close the connection of an MQTT client, which can connect again',
  ...sessionVerbDefaults,
  api: { changes: true, record: 'Disconnection' },
  mcp: { about: 'Closes the connection of an MQTT client, and publishes its will.' },
  async run(context, input) {
    const code = sessionCalls.TERN_DISCONNECT_SESSION
    const { wasConnected } = await askSessions<{ wasConnected: boolean }>(context, code, input)
    return done(`Client ${input.session} was ${wasConnected ? 'dis' : 'not '}connected.`, { wasConnected })
  },
})

const deleteVerb = deletion('session', 'delete', {
  about: 'delete a session with its subscriptions and backlog',
  ...sessionVerbDefaults,
  destroys: (input) => input.session,
  effect: deletionWarning,
  async question(context, input) {
    const found = await unlessRefused(askSessions<SessionRow>(context, sessionCalls.TERN_GET_SESSION, input))
    return (
      deletionWarning(input) +
      (found ? ` Subscriptions: ${found.subscriptions}. Backlog: ${found.backlog}.` : '')
    )
  },
  api: { changes: true, record: 'DeletedItem' },
  mcp: { about: 'Deletes an MQTT session with its backlog. This cannot be undone.' },
  async run(context, input) {
    const title = `Session ${input.session}`
    const { messages } = await askSessions<{ messages?: number }>(
      context,
      sessionCalls.TERN_DELETE_SESSION,
      input,
    )
    if (messages === undefined) throw new NothingDeletedError('notFound', `${title} does not exist.`)
    return done(`${title} was deleted with ${countText(messages, 'message')}.`, {
      isMissing: false,
      messages,
    })
  },
})

export const sessionVerbs: readonly Verb[] = [
  listVerb,
  showVerb,
  subscriptions,
  sharedVerb,
  disconnectVerb,
  deleteVerb,
]

function deletionWarning(input: { readonly session: string }): string {
  return `This disconnects client ${input.session}, and deletes its subscriptions and backlog.`
}

function cellsOf({ clock }: VerbContext, { session, sinceMs, state, ...rest }: SessionRow): JsonTable {
  return { session, state, ...timeCells('since', sinceMs, clock), ...rest }
}
