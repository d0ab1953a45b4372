// The AMQP 1.0 protocol headers. The 0-9-1 gateway hands over connections that begin with one of them.
export const AMQP_HEADER: Buffer = Buffer.from('AMQP\0\x01\0\0')
export const SASL_HEADER: Buffer = Buffer.from('AMQP\x03\x01\0\0')
