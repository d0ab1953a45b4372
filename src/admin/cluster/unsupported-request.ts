import { ClientError } from '../../client/client-error.ts'

/** Whether an error means that the broker does not support a request. Older TernMQ versions deny unknown requests. */
export function isUnsupportedRequest(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false
  return error.code === 'notSupported' || /has no right to request \d+/.test(error.message)
}
