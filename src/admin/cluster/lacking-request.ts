import { ClientError } from '../../client/client-error.ts'

/** Whether a broker does not have a request. Earlier TernMQ versions deny those that they do not know. */
export function isLacking(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false
  return error.code === 'notSupported' || /has no right to request \d+/.test(error.message)
}
