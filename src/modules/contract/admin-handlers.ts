import type { AdminCall } from '../../auth/requests/admin-call.ts'
import { MqError } from '../../base/errors.ts'
import { shownAddressOf } from '../../base/peer.ts'
import type { Broker } from '../../broker/broker.ts'
import { encodeJsonReport } from '../../protocol/body/json-report.ts'
import type { HandlersByCode, Request, Response } from '../../protocol/frame/request.ts'

/** Builds admin handlers that respond with JSON. A change is confirmed only after the queue engine has stored it. */
export function jsonHandlers<Name extends string>(
  broker: Broker,
  calls: Readonly<Record<Name, AdminCall>>,
  resultOf: (name: Name, request: Request) => object | Promise<object>,
): HandlersByCode {
  const respond = async (name: Name, request: Request): Promise<Response> => {
    const result = await resultOf(name, request)
    if (calls[name].audit === 'changes') await broker.queues.stored(true)
    return { body: encodeJsonReport(result) }
  }
  const names = Object.keys(calls) as Name[]
  return Object.fromEntries(
    names.map((name) => [calls[name].code, (request: Request) => respond(name, request)]),
  )
}

/** Returns a check that throws MqError noPermission unless a request's sender may change the broker group. */
export function roleCheck(
  mayChange: (request: Request) => boolean,
  what = 'roles',
): (request: Request) => void {
  return (request) => {
    if (mayChange(request)) return
    throw new MqError(
      'noPermission',
      `without users, ${what} can only be changed on the machine of the broker, not from ${shownAddressOf(request.peer)}: run the command there`,
    )
  }
}
