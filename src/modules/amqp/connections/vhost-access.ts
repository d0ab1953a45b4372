// The login and access checks by which a client of any protocol opens a virtual host.

import { AccessDenied, Caller } from '../../../access/caller.ts'
import { type LoginParts, VhostLogin } from '../../../access/vhost-login.ts'
import { certifiedNameOf, type LoginProof } from '../../../auth/login.ts'
import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { PeerConnection } from '../../../transport/peer-connection.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { HostError } from '../model/types/vhost-error.ts'

const LOADING_POLL_MS = 20
/** Loading the queues is retried after a failure. A waiting client gets the error after this time. */
const LOAD_FAILURE_MS_MAX = 5000

/** Returns the proof of a client that sends no credentials, if `certificateUser` makes its certificate a user. */
export function certifiedProofOf({ accounts }: LoginParts, { tls }: PeerConnection): LoginProof | undefined {
  const user = certifiedNameOf(accounts, tls)
  return user === undefined ? undefined : { user, isCertified: true }
}

/**
 * Logs a client in, and audits a refusal.
 * @param request the name for the audit log
 * @returns undefined if the credentials are refused
 */
export async function logInPeer(
  { access, accounts }: LoginParts,
  peer: PeerConnection,
  proof: LoginProof,
  request: string,
): Promise<VhostLogin | undefined> {
  const source = { address: peer.address, ip: peer.remote.host, isTls: peer.tls !== undefined }
  try {
    return await VhostLogin.open({ access, accounts, isWanted: () => !peer.isClosed }, source, proof)
  } catch (error) {
    if (!(error instanceof AccessDenied)) throw error
    // Audit the name only if the user exists, because an unknown name can be a mistyped password.
    new Caller(access, source, accounts.principal(proof.user)).audit(
      { request, subject: '', details: error.message, outcome: 'refused' },
      'changes',
    )
    return undefined
  }
}

/** Waits until the queues are loaded. @throws MqError */
export async function whenServing(
  { host, queues, role, scope }: Broker,
  peer: PeerConnection,
): Promise<void> {
  if (role.isSlave) throw new HostError('notAllowed', 'this broker is a slave; connect to its master')
  for (let ms = 0; !queues.isServing && !peer.isClosed && !scope.isClosed; ms += LOADING_POLL_MS) {
    if (queues.problem && ms > LOAD_FAILURE_MS_MAX) throw new MqError('storeUnreadable', queues.problem)
    await new Promise<void>((resolve) => host.clock.after(LOADING_POLL_MS, resolve))
  }
}

/** Checks that the virtual host exists and that the user may open it. @throws HostError notAllowed */
export function checkVhostAccess(broker: Broker, login: VhostLogin, name: string, request: string): void {
  const { vhostDirectory } = broker.feature(amqpModel)
  if (!vhostDirectory.has(name)) throw new HostError('notAllowed', `vhost ${name} not found`)
  if (login.mayEnter(name)) return
  login.caller.audit({ request, subject: `Vhost:${name}`, details: '', outcome: 'refused' }, 'changes')
  throw new HostError('notAllowed', `access to vhost '${name}' refused for user '${login.name}'`)
}
