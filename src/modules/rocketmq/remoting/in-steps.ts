import type { Steps } from '../../../base/steps.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Handler, Request, Response } from '../../../protocol/frame/request.ts'

/** Returns the handler of a request whose work grows with its body or its topic: see `LongRequests`. */
export function inSteps(
  { longRequests }: Broker,
  handling: (request: Request) => Steps<Response | Promise<Response>>,
): Handler {
  return (request) => longRequests.run(request, handling(request))
}
