// The gateway of AMQP 0-9-1 hands over a connection that begins with one of these.
export const AMQP_HEADER: Buffer = Buffer.from('AMQP\0\x01\0\0')
export const SASL_HEADER: Buffer = Buffer.from('AMQP\x03\x01\0\0')
