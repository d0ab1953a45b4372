import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { ForeignPermit } from './foreign.ts'

/** Who has connected. It is stored with a will. */
export interface Identity {
  readonly clientId: string
  /** Empty for an anonymous client. */
  readonly user: string
  /** Without the port. */
  readonly address: string
}

/** The present permissions of a client. Its methods are called for each message, and must not throw. */
export interface SessionPermit extends ForeignPermit {
  /** False after the login was revoked. Messages then wait for the next connection. */
  readonly isValid: boolean
  /** Also asked for a will, at the connect and when it is due. */
  mayPublish(name: string): boolean
  /** Also asked for each subscription of a resumed session. @param filter without `$share/GROUP/` */
  maySubscribe(filter: string): boolean
  mayReceive(name: string, message: QueueMessage): boolean
  /** Whether the client may resume or end the session of this user. */
  mayResume(owner: string): boolean
}

export const PERMIT_ALL: SessionPermit = {
  isValid: true,
  mayPublish: () => true,
  maySubscribe: () => true,
  mayReceive: () => true,
  mayResume: () => true,
  hasOpenTopics: false,
  mayUseTopic: () => true,
  mayUseExchange: () => true,
}

/** For a client whose permissions are unknown. Its will stays among sessions, and its session keeps getting messages. */
export const PERMIT_UNKNOWN: SessionPermit = {
  ...PERMIT_ALL,
  hasOpenTopics: true,
  mayUseTopic: () => false,
  mayUseExchange: (action) => action === 'read',
}
