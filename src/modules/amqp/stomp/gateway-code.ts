// A separate bundle with the code that only STOMP clients need. Load it only with `import()`.
export { StompGateway } from './stomp-gateway.ts'
