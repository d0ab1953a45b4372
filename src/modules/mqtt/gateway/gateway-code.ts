// A separate bundle with the code that only MQTT clients need. Load it only with `import()`.
export { MqttGateway } from './mqtt-gateway.ts'
