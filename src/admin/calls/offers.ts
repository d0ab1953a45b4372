import { flag, type Option, type OptionTable, text } from '../option.ts'
import type { Verb } from '../verb.ts'
import { verbs } from '../verbs.ts'

/** How a verb is offered. */
interface Terms {
  readonly changes: boolean
  /** The verb only reads unless this option is given. */
  readonly changesWith?: string
  /** Options that callers cannot give, such as those with files. */
  readonly without?: readonly string[]
  /** Options that callers must give, although a terminal can do without, with their descriptions. */
  readonly required?: Readonly<Record<string, string>>
  /** What the change does, if the help of the verb names more than callers can do. */
  readonly does?: string
  /** Options that always have this value. */
  readonly fixed?: Readonly<Record<string, string>>
  /** Whether it follows new messages until it is aborted, unless `max` ends it. */
  readonly isEndless?: boolean
}

const READS: Terms = { changes: false }
const CHANGES: Terms = { changes: true }

/** An operation can take hours, so callers poll `cluster operations`. */
const OPERATES: Terms = { changes: true, without: ['wait'] }

/** The verbs that other programs may call. A verb that is not listed here is for the command line only. */
export const offeredTerms: Readonly<Record<string, Terms>> = {
  'topic create': CHANGES,
  'topic delete': CHANGES,
  'topic perm': CHANGES,
  'topic purge': CHANGES,
  'topic list': READS,
  'topic summary': READS,
  'topic describe': READS,
  'topic route': READS,
  'topic status': READS,
  'topic history': READS,
  'group create': CHANGES,
  'group delete': CHANGES,
  'group config': READS,
  'group readable': {
    changes: true,
    changesWith: 'readable',
    does: 'change whether a group may read a topic',
  },
  'group list': READS,
  'group summary': READS,
  'group progress': READS,
  'group queues': READS,
  'group history': READS,
  'group members': READS,
  'group clients': READS,
  'group status': READS,
  'group producers': READS,
  'group rescue': CHANGES,
  'client list': READS,
  'client close': CHANGES,
  'message send': {
    changes: true,
    without: ['file', 'format', 'fromLine', 'rate', 'dryRun'],
    required: { body: 'body of the message' },
    does: 'send a message',
  },
  'message get': {
    changes: false,
    without: ['consumer', 'group'],
    required: { id: 'unique id, or offset id' },
  },
  'message find': READS,
  'message at': READS,
  'message browse': READS,
  'message export': { changes: false, without: ['format'] },
  'message explain': READS,
  'message skip': CHANGES,
  'message resend': CHANGES,
  'offset show': READS,
  'offset reset': CHANGES,
  'offset skip': CHANGES,
  'offset clone': CHANGES,
  'offset changes': READS,
  'offset undo': { changes: true, does: 'restore the offsets before that change' },
  'broker list': READS,
  'broker summary': READS,
  'broker status': READS,
  'broker config': READS,
  'broker set': CHANGES,
  'broker replication': READS,
  'broker leaders': READS,
  'broker history': READS,
  'broker alerts': READS,
  'broker promote': { changes: true, does: 'make this broker the master or leader of its group' },
  'broker audit': READS,
  'cluster list': READS,
  'cluster add-group': OPERATES,
  'cluster drain-machine': OPERATES,
  'cluster activate-machine': CHANGES,
  'cluster forget-machine': CHANGES,
  'cluster drain-group': OPERATES,
  'cluster balance': OPERATES,
  'cluster operations': READS,
  'cluster cancel': OPERATES,
  'cluster groups': READS,
  'cluster machines': READS,
  'cluster members': READS,
  'cluster problems': READS,
  'namesrv config': READS,
  'trace show': READS,
  'acl create-user': {
    ...CHANGES,
    without: ['passwordFile'],
    required: { password: 'secret key of the user' },
  },
  'acl update-user': { ...CHANGES, without: ['passwordFile'], does: 'change a user' },
  'acl delete-user': CHANGES,
  'acl users': READS,
  'acl grant': CHANGES,
  'acl change': CHANGES,
  'acl revoke': CHANGES,
  'acl list': READS,
  'acl test': READS,
  doctor: { changes: false, without: ['from'], fixed: { readOnly: 'true' } },
  'dlq list': READS,
  'dlq redrive': CHANGES,
  'delay list': READS,
  'delay summary': READS,
  'transaction parked': READS,
  'transaction pending': READS,
  'transaction resume': CHANGES,
  'vhost list': READS,
  'vhost create': CHANGES,
  'vhost delete': CHANGES,
  'queue list': READS,
  'queue show': READS,
  'queue history': READS,
  'queue consumers': READS,
  'queue browse': READS,
  'queue send': CHANGES,
  'queue create': CHANGES,
  'queue purge': CHANGES,
  'queue delete': CHANGES,
  'exchange list': READS,
  'exchange show': READS,
  'exchange send': CHANGES,
  'exchange create': CHANGES,
  'exchange delete': CHANGES,
  'binding list': READS,
  'binding create': CHANGES,
  'binding delete': CHANGES,
  'session list': READS,
  'session show': READS,
  'session subscriptions': READS,
  'session shared': READS,
  'session disconnect': CHANGES,
  'session delete': CHANGES,
  'retained tree': READS,
  'retained list': READS,
  'retained delete': CHANGES,
  'mqtt status': READS,
  'mqtt tail': { changes: false, isEndless: true },
  'mqtt send': CHANGES,
  tail: { changes: false, isEndless: true },
}

/** A verb that the HTTP API and MCP offer. */
export interface Offer extends Omit<Terms, 'without'> {
  /** As on the command line: `topic create`, `tail`. */
  readonly words: string
  readonly verb: Verb
  /** What a caller may give: options of the verb, and `preview` and `confirm` if it changes something. */
  readonly options: OptionTable
  /** The option that makes the verb's own preview, if it has one. */
  readonly ownPreview: string | undefined
}

const PREVIEW = flag('only show what would happen')
const CONFIRM = text('name', 'the name that the preview returns as `confirm`')

/** In the order of the docs. */
export const offers: readonly Offer[] = verbs.flatMap((verb) => {
  const words = `${verb.noun} ${verb.name}`.trim()
  const terms = offeredTerms[words]
  return terms ? [offerOf(verb, words, terms)] : []
})

/** @param words such as `topic create` */
export function offerNamed(words: string): Offer | undefined {
  return offers.find((offer) => offer.words === words)
}

function offerOf(verb: Verb, words: string, { without = [], ...terms }: Terms): Offer {
  const ownPreview = ['preview', 'dryRun'].find((name) => name in verb.options && !without.includes(name))
  const given = Object.entries(verb.options).filter(
    ([name]) => !without.includes(name) && terms.fixed?.[name] === undefined,
  )
  const options = {
    ...Object.fromEntries(given.map(([name, option]) => [name, offeredOption(name, option, terms)])),
    ...(terms.changes && { preview: PREVIEW }),
    ...(verb.destroys && { confirm: CONFIRM }),
  }
  return { ...terms, words, verb, options, ownPreview }
}

function offeredOption(name: string, option: Option<unknown>, { required }: Terms): Option<unknown> {
  const about = required?.[name]
  return about === undefined ? option : { ...option, about, isRequired: true }
}
