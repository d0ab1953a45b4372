import type { RequestCodeName } from '../../protocol/frame/request-code.ts'
import type { BodyRight, Right, RightsRequest } from './rights.ts'

/** What the audit log does with a request. */
export type AuditRule =
  /** Each request gets an entry. */
  | 'changes'
  /** Gets an entry if the response has a secret. */
  | 'secrets'
  /** Reads bodies without consuming them. Repeats are counted. */
  | 'reads'
  /** The work of applications and brokers. Treated like `reads` if a tool sends it. */
  | 'ofTools'
  /** Tools send it before a change or a read, and stop if it is refused. Only a refusal gets an entry. */
  | 'lookups'
  | 'none'

/** What a slave does with a request. */
export type SlaveRule =
  /** Refused as busy: it adds records to the log. Pops do so too. */
  | 'write'
  /** Refused as busy unless `slaveReadEnable` is on. */
  | 'read'
  /** Refused as busy until the slave has copied tables: a group without an offset starts over. */
  | 'copied'
  /** Refused with the address of the master. */
  | 'change'
  /** Handled as by a master. */
  | 'own'

/** How a member of a Raft group treats a request. */
export type MemberRule =
  /** About the member itself: it responds, whatever its role is. */
  | 'own'
  /** The response of the leader follows the commit of the message. */
  | 'send'
  /** The leader returns committed messages only. */
  | 'poll'
  /** The response comes at any time, and reports changes of tables. */
  | 'pop'
  /** The response reports a table or a change of one, and waits for the commit. */
  | 'table'

/** All that a server must know about a RocketMQ request before it calls the handler. */
export interface Declaration {
  readonly right: Right | BodyRight
  /** Returns the log offset of the one message that the request reads or copies. A hidden copy is refused. */
  readonly readsRecord?: (request: RightsRequest) => number
  /** The field that names the user whose rights the handler applies. Only a super user may name a super user. */
  readonly actsAs?: string
  /** Whether only brokers and super users may send it. Default: false. */
  readonly needsSuper?: boolean
  /** Whether a broker handles it while it waits for the catalogue. Default: only queries about the cluster. */
  readonly passesGate?: boolean
  /** For a request of the catalogue: whether a broker without users accepts it only from its machine. Default: false. */
  readonly isLocalOnly?: boolean
  readonly audit: AuditRule
  readonly atSlave: SlaveRule
  readonly atMember: MemberRule
  /** A send over its quota is refused, and a pull waits. Default: no quota applies. */
  readonly quota?: 'send' | 'pull'
  /** Whether the request may wait until messages arrive. Default: false. */
  readonly isLongPoll?: boolean
  /** Whether the body may exceed the limit for JSON bodies. Default: false. */
  readonly hasLargeBody?: boolean
}

/** The requests of one file of handlers. */
export type Declarations = { readonly [Name in RequestCodeName]?: Declaration }

/** Undefined for an unknown code. */
export type DeclarationOf = (code: number) => Declaration | undefined

type Declare = (right: Right | BodyRight, differences?: Partial<Omit<Declaration, 'right'>>) => Declaration

/** Changes nothing that lasts, and returns no messages. */
export const asQuery: Declare = kind('none', 'own')

/** Changes what slaves copy from their master. */
export const asChange: Declare = kind('changes', 'change')

/** Changes settings or files that each server has itself, or has a handler that knows what is copied. */
export const asLocalChange: Declare = kind('changes', 'own')

/** Changes the place of a broker in its group. An operator may need it to get the catalogue back. */
export const asRecovery: Declare = (right, differences) =>
  asLocalChange(right, { passesGate: true, ...differences })

/** The regular work of applications and brokers. By default, it adds records to the log. */
export const asTraffic: Declare = kind('ofTools', 'write')

function kind(audit: AuditRule, atSlave: SlaveRule): Declare {
  return (right, differences) => ({ right, audit, atSlave, atMember: 'table', ...differences })
}
