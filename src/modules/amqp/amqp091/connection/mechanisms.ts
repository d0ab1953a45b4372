import { ANONYMOUS } from '../../../../access/vhost-login.ts'
import { type LoginProof, readSaslPlain } from '../../../../auth/login.ts'
import { AmqpError } from '../codec/amqp-error.ts'
import { readFields } from '../codec/field-table.ts'
import { WireReader } from '../codec/wire-reader.ts'

/** Lists the SASL mechanisms. @param certified the user in the client's certificate, or '' */
export function offeredMechanisms(certified: string): string {
  return `PLAIN AMQPLAIN ANONYMOUS${certified && ' EXTERNAL'}`
}

/** Reads the response of a SASL mechanism. @throws AmqpError */
export function parseSaslResponse(mechanism: string, response: Buffer, certified: string): LoginProof {
  if (mechanism === 'ANONYMOUS') return ANONYMOUS
  if (mechanism === 'EXTERNAL' && certified !== '') return { user: certified, isCertified: true }
  if (mechanism === 'PLAIN') {
    const proof = readSaslPlain(response)
    if (proof) return proof
  } else if (mechanism === 'AMQPLAIN') {
    const { LOGIN: user, PASSWORD: password } = readFields(new WireReader(response))
    if (typeof user === 'string' && typeof password === 'string') return { user, password }
  } else throw new AmqpError('COMMAND_INVALID', `unknown authentication mechanism '${mechanism}'`)
  throw new AmqpError('SYNTAX_ERROR', `the response of ${mechanism} lacks the user or the password`)
}
