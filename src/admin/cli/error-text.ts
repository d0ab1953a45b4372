import { type ErrorKind, MqError, messageOf } from '../../base/errors.ts'
import { terminalText } from '../../base/written/terminal-text.ts'
import { ClientError } from '../../client/client-error.ts'
import { certificateAdvice } from '../cluster/certificate-advice.ts'
import { NothingDeletedError, type Verb } from '../verb.ts'

/** The verb that failed. */
export interface FailedVerb {
  readonly verb: Verb
  /** The option values as the user typed them. */
  readonly given: Readonly<Record<string, string>>
}

interface FailedCommand extends FailedVerb {
  readonly namesrv: string
  /** Whether the command connects with TLS. */
  readonly hasTls: boolean
  /** The user of the context, if the command logs in with it. */
  readonly savedUser?: string | undefined
}

/** The text of an error for a user, with a hint what to do next below it. */
export function errorText(error: unknown, command: FailedCommand): string {
  const plain = error instanceof ClientError ? rewordRocketmqError(error, command) : undefined
  if (plain !== undefined) return plain
  const hint = hintOf(error, command)
  return `${wholeMessageOf(error)}${hint === undefined ? '' : `\n  ${hint}`}`
}

/** Matches errors about an unconfirmed or conflicting catalogue change, which get no "server requirements" hint. */
const CATALOGUE_CHANGE_ERROR = /the change (is|may or may not be) recorded|ternmq cluster resolve/

/** Formats an error without command-line hints. If the server lacks support, adds what the command requires. */
export function reasonText(error: unknown, failed: FailedVerb | undefined): string {
  if (!failed || !(error instanceof ClientError)) return wholeMessageOf(error)
  const { needs, needsCodes } = failed.verb
  const isUnmet = needs !== undefined && error.code === 'notSupported' && needsCodes.includes(error.code)
  return (
    rewordRocketmqError(error, failed)?.split('\n')[0] ??
    `${wholeMessageOf(error)}${isUnmet ? `. ${needs}` : ''}`
  )
}

/** Replaces RocketMQ error messages that are hard to understand. TernMQ brokers return the same ones. */
function rewordRocketmqError(error: ClientError, command: FailedVerb): string | undefined {
  return notFoundText(error) ?? rewordWithTypedNames(error, command)
}

function notFoundText({ message }: ClientError): string | undefined {
  const [, topic] = /topic\[(.+?)\] not exist/i.exec(message) ?? []
  if (topic !== undefined) return `Topic ${topic} does not exist.\n  ${hints.topicNotExist}`
  const [, group] = /consumer group\[(.+?)\] not online/i.exec(message) ?? []
  if (group !== undefined) return `No consumer of group ${group} is connected.`
  const [, queue, queueTopic] = /(\d+)@(\S+) is not exist/i.exec(message) ?? []
  if (queue !== undefined)
    return `Queue ${queue} of topic ${queueTopic} has no messages yet, or does not exist.`
  const [, producers] = /producer group\[(.+?)\] not exist/i.exec(message) ?? []
  return producers === undefined ? undefined : `No producer of group ${producers} is connected.`
}

/** Rewords errors about settings, users and permissions, using the names that the user typed. */
function rewordWithTypedNames({ message }: ClientError, { given, verb }: FailedVerb): string | undefined {
  if (/no config item/i.test(message) && given.namespace !== undefined)
    return `Namespace ${given.namespace} has no ${given.key === undefined ? 'keys' : `key ${given.key}`}.`
  if (/the user is existed/i.test(message)) return `User ${given.username} already exists.`
  if (/the user is not exist/i.test(message)) return `User ${given.username} does not exist.`
  const isAboutSubject = /the subject of \S+ is not exist|the acl is not exist/i.test(message)
  if (!isAboutSubject || given.subject === undefined) return undefined
  const next =
    verb.name === 'revoke'
      ? 'ternmq acl users lists all users'
      : 'Create the user with ternmq acl create-user'
  return `${given.subject} does not exist. ${next}.`
}

/** Returns an error's message plus its cause, as `ENOTFOUND` is more precise than "not reachable". */
export function wholeMessageOf(error: unknown): string {
  const message = messageOf(error)
  // A server's error text can echo text from clients, so escape it for the terminal.
  if (error instanceof ClientError && error.responseCode !== undefined) return terminalText(message)
  const whole = error instanceof Error && error.cause !== undefined ? messageOf(error.cause) : ''
  const cause = whole.split('\n')[0]?.replace(/:$/, '') ?? ''
  return cause === '' || message.includes(cause) ? message : `${message} (${cause})`
}

/** Matches real authentication and authorization errors. Brokers also return NO_PERMISSION for many other reasons. */
const ACCESS_DENIED_PATTERN =
  /signature|not signed|access ?key|must not be used from|super user|user:\S+ (is )?(not found|disabled)|username cannot be null|no (default )?permission (to|for)|admin permission|no acl config/i

/** Matches the error of a plain connection to a server that requires TLS, which closes it without a response. */
const CLOSED_BY_SERVER = /connection to \S+ was lost before its first response/

/** Advice by error kind, for errors whose message does not say what to do next. */
const hints: Readonly<Partial<Record<ErrorKind, string>>> = {
  topicNotExist:
    'ternmq topic list shows all topics. Create one with ternmq topic create, or start the broker that has it.',
  groupNotExist: 'ternmq group list shows all groups. Create one with ternmq group create.',
  consumerNotOnline:
    'Start a consumer of the group. ternmq group progress shows the committed offsets without one.',
  storeLocked: 'Stop the broker first: this command needs the folder to itself.',
  notWritable: 'ternmq doctor shows the disk and the permissions of the broker.',
}

function hintOf(error: unknown, command: FailedCommand): string | undefined {
  if (error instanceof NothingDeletedError && error.code === 'groupNotExist')
    return 'ternmq group list shows all groups.'
  if (error instanceof ClientError) return clientErrorHint(error, command)
  return error instanceof MqError ? hints[error.kind] : undefined
}

function clientErrorHint(error: ClientError, command: FailedCommand): string | undefined {
  const { verb } = command
  const { code, message } = error
  if (code === 'connectionLost' || code === 'timeout') return unreachableHint(error, command)
  if (/can only be set at the start/.test(message)) return restartHint(verb.noun)
  if (/cannot be changed at run time/.test(message)) return undefined
  if (/unknown setting/.test(message)) return `ternmq ${verb.noun} config lists all settings.`
  if (/no writable queue/.test(message))
    return 'ternmq topic route shows the permissions. Change them with ternmq topic perm, or with ternmq namesrv add-write after wipe-write.'
  if (/request is not signed/.test(message))
    return 'Set TERNMQ_ACCESS_KEY and TERNMQ_SECRET_KEY, or use a context with a user (ternmq help context create).'
  if (code === 'noPermission' && ACCESS_DENIED_PATTERN.test(message)) return deniedHint(command)
  // An ACL error about a wrong subject or action explains itself and needs no hint.
  if (code === 'invalidParameter' && verb.noun === 'acl') return undefined
  if (verb.needs && verb.needsCodes.includes(code) && !CATALOGUE_CHANGE_ERROR.test(message)) return verb.needs
  return hints[code] ?? (error.retriable ? 'This can be temporary. Try again.' : undefined)
}

function deniedHint({ savedUser }: FailedCommand): string {
  const login = savedUser
    ? `the password that the context has for ${savedUser}`
    : 'TERNMQ_ACCESS_KEY and TERNMQ_SECRET_KEY'
  return `Check ${login}. A super user can list permissions with ternmq acl list.`
}

function restartHint(noun: string): string {
  const server = noun === 'namesrv' ? 'NameServer' : 'broker'
  return `Set it in the settings file or the environment of the ${server}, and restart the ${server}.`
}

/** Advice for an unreachable server: it is down, its address is wrong, or a broker registered an unusable address. */
function unreachableHint(error: ClientError, { hasTls, namesrv }: FailedCommand): string {
  const { message } = error
  if (/^no master with topic/.test(message))
    return 'Is its master running, or a majority of its Raft group? ternmq doctor checks all servers.'
  const advice = certificateAdvice(wholeMessageOf(error))
  if (advice !== undefined) return `${advice.charAt(0).toUpperCase()}${advice.slice(1)}.`
  if (!hasTls && CLOSED_BY_SERVER.test(wholeMessageOf(error)))
    return 'The server has closed the connection. If it requires TLS, set TERNMQ_TLS to true, or to a file with its CA certificate.'
  if (namesrv.split(';').some((address) => message.includes(address)))
    return `Is a NameServer running at ${namesrv}? Start one with ternmq start, or choose another with -n, --context or NAMESRV_ADDR.`
  return 'Is that server running, and can this machine reach its address? Brokers register advertisedAddress, or the address of brokerIP1. ternmq doctor checks all servers.'
}
