import { MqError } from '../../base/errors.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'

/** The error for a NameServer's response that rejects a broker. */
export function rejectionOf(code: number, remark = ''): MqError {
  const advice =
    code === ResponseCode.NO_PERMISSION
      ? '. With users, give all servers the same innerClientAuthenticationCredentials'
      : ''
  return new MqError(
    'refused',
    `the NameServer rejected the registration with code ${code}: ${remark}${advice}`,
  )
}
