import type { Request } from '../frame/request.ts'

/** The format of a request that a gateway sends to the same gateway of another broker. */
export interface PeerCall<Call, Result> {
  readonly code: number
  encode(call: Call): { readonly extFields?: Readonly<Record<string, string>>; readonly body?: Buffer }
  /** @throws MqError invalidParameter */
  decode(request: Request): Call
  encodeResult(result: Result): Buffer
  /** @throws MqError badBody */
  decodeResult(body: Buffer): Result
  /**
   * Returns the result to send if this broker does not serve the call's protocol.
   * @throws MqError notSupported
   */
  unserved(): Result
}

/** Pass-through codec for a result that is already in the format of the client's protocol. */
export const RAW_RESULT = {
  encodeResult: (result: Buffer): Buffer => result,
  decodeResult: (body: Buffer): Buffer => body,
}
