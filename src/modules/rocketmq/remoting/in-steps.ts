import type { Steps } from '../../../base/steps.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Handler, Request, Response } from '../../../protocol/frame/request.ts'

/** Wraps a handler whose work grows with its body or topic, so that it runs in time slices (`LongRequests`). */
export function inSteps(
  { longRequests }: Broker,
  handling: (request: Request) => Steps<Response | Promise<Response>>,
): Handler {
  return (request) => longRequests.run(request, handling(request))
}
