import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { BridgePermit } from './foreign.ts'

/** The identity of an MQTT client. It is stored with a will. */
export interface ClientIdentity {
  readonly clientId: string
  /** The user's name, or for a token the key of its login (`loginKeyOf`). Empty for an anonymous client. */
  readonly user: string
  /** The client's IP address, without the port. */
  readonly address: string
}

/** An MQTT client's current permissions. The methods are called for each message, and must not throw. */
export interface SessionPermit extends BridgePermit {
  /** False after the login was revoked. The session's messages then stay queued for its next connection. */
  readonly isValid: boolean
  /** Whether the client's user has a Deny of `Sub` for any log topic. */
  readonly deniesSomeTopic: boolean
  /** Whether the client may publish to a name. A will is checked at CONNECT, and again when it is due. */
  mayPublish(name: string): boolean
  /** Whether the client may subscribe. Rechecked when a session resumes. @param filter without `$share/GROUP/` */
  maySubscribe(filter: string): boolean
  mayReceive(name: string, message: QueueMessage): boolean
  /** Whether the client may resume or end a session that belongs to the user `owner`. */
  mayResume(owner: string): boolean
}

export const PERMIT_ALL: SessionPermit = {
  isValid: true,
  mayPublish: () => true,
  maySubscribe: () => true,
  mayReceive: () => true,
  mayResume: () => true,
  hasOpenTopics: false,
  deniesSomeTopic: false,
  topicUser: '',
  topicPermission: () => 'allowed',
  mayUseTopic: () => true,
  mayUseExchange: () => true,
}

/** The permit if a client's permissions are unknown: it gets messages, but its will reaches no other protocol. */
export const PERMIT_UNKNOWN: SessionPermit = {
  ...PERMIT_ALL,
  hasOpenTopics: true,
  mayUseTopic: () => false,
  topicPermission: () => 'denied',
  mayUseExchange: (action) => action === 'read',
}
