import type { RequestCodeName } from '../../protocol/frame/request-code.ts'
import type { BodyRight, Right, RightsRequest } from './rights.ts'

/** What the audit log does with a request. */
export type AuditRule =
  /** Every request gets an audit log entry. */
  | 'changes'
  /** The request gets an audit log entry only if its response contains a secret. */
  | 'secrets'
  /** The request reads message bodies without consuming them. Its repeats are merged into one audit log entry. */
  | 'reads'
  /** A normal client or broker request. It is audited, with repeats merged, only if an admin tool sends it. */
  | 'ofTools'
  /** A lookup that tools send before the real request. Audited only if denied, as the tool then stops there. */
  | 'lookups'
  | 'none'

/** What a slave does with a request. */
export type SlaveRule =
  /** A slave refuses the request as busy, because the request appends to the log, as sends and pops do. */
  | 'write'
  /** A slave refuses the request as busy unless `slaveReadEnable` is on. */
  | 'read'
  /** A slave refuses the request as busy until it has the master's offsets, or consumers would start over. */
  | 'copied'
  /** A slave refuses the request and returns the master's address. */
  | 'change'
  /** A slave handles the request as a master would. */
  | 'own'

/** How a member of a Raft group treats a request. */
export type MemberRule =
  /** The request is about the member itself, which responds in any Raft role. */
  | 'own'
  /** A send: the Raft leader responds after the message is committed. */
  | 'send'
  /** A read: the Raft leader returns committed messages only. */
  | 'poll'
  /** A pop: the response may come after a long poll, and reports changes to metadata tables. */
  | 'pop'
  /** The response reports a metadata table or a change to one, so it waits for the Raft commit. */
  | 'table'

/** All that a server must know about a RocketMQ request before it calls the handler. */
export interface RequestDeclaration {
  readonly right: Right | BodyRight
  /**
   * Returns the log offset of the message that the request reads or copies, to check the user's access to its original.
   */
  readonly readsRecord?: (request: RightsRequest) => number
  /** The request field that names the user to act as. Only a super user may act as a super user. */
  readonly actsAs?: string
  /** Whether only brokers and super users may send it. Default: false. */
  readonly needsSuper?: boolean
  /** Whether a broker handles the request while it still waits for the catalogue. Default: only cluster queries. */
  readonly passesGate?: boolean
  /** For catalogue requests: whether a broker without users accepts them only from localhost. Default: false. */
  readonly isLocalOnly?: boolean
  readonly audit: AuditRule
  readonly atSlave: SlaveRule
  readonly atMember: MemberRule
  /** The quota that applies. Over quota, a send is refused and a pull waits. Default: none. */
  readonly quota?: 'send' | 'pull'
  /** Whether the request may wait until messages arrive. Default: false. */
  readonly isLongPoll?: boolean
  /** Whether the body may exceed the limit for JSON bodies. Default: false. */
  readonly hasLargeBody?: boolean
}

/** The request declarations of one handler file, by request name. */
export type RequestDeclarations = { readonly [Name in RequestCodeName]?: RequestDeclaration }

/** Looks up the declaration for a request code. Returns undefined for an unknown code. */
export type DeclarationOf = (code: number) => RequestDeclaration | undefined

type Declare = (
  right: Right | BodyRight,
  differences?: Partial<Omit<RequestDeclaration, 'right'>>,
) => RequestDeclaration

/** Declares a request that makes no lasting change and returns no messages. */
export const asQuery: Declare = declarerFor('none', 'own')

/** Declares a request that changes data which slaves replicate from their master. */
export const asChange: Declare = declarerFor('changes', 'change')

/** Declares a change that slaves accept too: of a server's own settings or files, or one that the handler checks. */
export const asLocalChange: Declare = declarerFor('changes', 'own')

/** Declares a request that changes a broker's role. It is handled without a catalogue, as recovery may need it. */
export const asRecovery: Declare = (right, differences) =>
  asLocalChange(right, { passesGate: true, ...differences })

/** Declares a normal request of applications and brokers. By default, it appends to the log. */
export const asTraffic: Declare = declarerFor('ofTools', 'write')

function declarerFor(audit: AuditRule, atSlave: SlaveRule): Declare {
  return (right, differences) => ({ right, audit, atSlave, atMember: 'table', ...differences })
}
