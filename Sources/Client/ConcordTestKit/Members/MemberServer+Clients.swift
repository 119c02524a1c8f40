import ConcordBytes
import ConcordClient
import ConcordEndpoints
import ConcordGateway
import ConcordReplica

// Takes the place of the client port. Each exchange is a channel, and the network takes all output at once.

extension MemberServer {
    /// Passes a complete HTTP request to the front end.
    func accept(_ exchange: Exchange, _ bytes: [UInt8]) {
        turn {
            let channel = gateway.open(frontEnd, key: exchange.number, from: .init(address: nil), queues: queues)
            connections[exchange.number] = (exchange, channel)
            channel.input.append(bytes)
            _ = frontEnd.wake(channel)
            gateway.markDirty(channel)
        }
    }

    /// Handles a connection that the client has closed.
    func abandon(_ exchange: Exchange) {
        guard let channel = connections[exchange.number]?.channel else { return }
        turn { gateway.close(channel) }
    }

    func flushPorts() {
        while let channel = queues.takeDirty() { flush(channel) }
    }

    private func flush(_ channel: Channel) {
        guard let exchange = connections[channel.key]?.exchange else { return }
        while !channel.output.isEmpty {
            channel.lastSent = gateway.now
            exchange.respond(channel.output.take(channel.output.count))
            gateway.didSend(on: channel)
        }
        guard channel.stage != .open else { return }
        gateway.close(channel)
        connections[channel.key] = nil
    }

    func disconnectClients() {
        for (exchange, channel) in connections.values.sorted(by: { $0.exchange.number < $1.exchange.number }) {
            exchange.breakOff(.interrupted("the connection was reset"))
            gateway.close(channel)
        }
        connections = [:]
        gateway.jobs = []
        while queues.takeDirty() != nil {}
    }
}
