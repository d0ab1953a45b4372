// A separate bundle with the code that only AMQP 1.0 clients need. Load it only with `import()`.
export { amqp10Gateway } from './amqp10-gateway.ts'
