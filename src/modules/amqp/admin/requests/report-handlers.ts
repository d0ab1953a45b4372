import type { Declaration } from '../../../../auth/requests/declaration.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { encodeHostReport } from '../../model/types/host-reports.ts'
import type { HandlerFamily, Request, Response } from '../../../../protocol/frame/request.ts'
import { RequestCode, type RequestCodeName } from '../../../../protocol/frame/request-code.ts'

/** Handlers that respond with JSON, after the queue engine has stored their changes. */
export function reportHandlers<Name extends RequestCodeName>(
  broker: Broker,
  declarations: Readonly<Record<Name, Declaration>>,
  reportOf: (name: Name, request: Request) => object | Promise<object>,
): HandlerFamily {
  const respond = async (name: Name, request: Request): Promise<Response> => {
    const report = await reportOf(name, request)
    if (declarations[name].audit === 'changes') await broker.queues.stored(true)
    return { body: encodeHostReport(report) }
  }
  const names = Object.keys(declarations) as Name[]
  return Object.fromEntries(
    names.map((name) => [RequestCode[name], (request: Request) => respond(name, request)]),
  )
}
