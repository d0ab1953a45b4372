// The steps by which a client of any protocol enters a virtual host.

import { AccessDenied, Caller } from '../../../access/caller.ts'
import { HostLogin, type LoginParts, type Proof } from '../../../access/host-login.ts'
import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { PeerConnection } from '../../../transport/peer-connection.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { HostError } from '../model/types/host-error.ts'

const LOADING_POLL_MS = 20
/** A load that has failed is tried again. After this time, the client learns the reason. */
const PROBLEM_MS_MAX = 5000

/**
 * @param request names the step in the audit log
 * @returns undefined if the proof is refused
 */
export async function logInAt(
  { access, accounts }: LoginParts,
  peer: PeerConnection,
  proof: Proof,
  request: string,
): Promise<HostLogin | undefined> {
  const source = { address: peer.address, ip: peer.remote.host }
  try {
    return await HostLogin.open({ access, accounts, isWanted: () => !peer.isClosed }, source, proof)
  } catch (error) {
    if (!(error instanceof AccessDenied)) throw error
    // an unknown name can be a mistyped password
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
    if (queues.problem && ms > PROBLEM_MS_MAX) throw new MqError('storeUnreadable', queues.problem)
    await new Promise<void>((resolve) => host.clock.after(LOADING_POLL_MS, resolve))
  }
}

/** @throws HostError notAllowed */
export function checkEntry(broker: Broker, login: HostLogin, name: string, request: string): void {
  const { hostDirectory } = broker.feature(amqpModel)
  if (!hostDirectory.has(name)) throw new HostError('notAllowed', `vhost ${name} not found`)
  if (login.mayEnter(name)) return
  login.caller.audit({ request, subject: `Vhost:${name}`, details: '', outcome: 'refused' }, 'changes')
  throw new HostError('notAllowed', `access to vhost '${name}' refused for user '${login.name}'`)
}
