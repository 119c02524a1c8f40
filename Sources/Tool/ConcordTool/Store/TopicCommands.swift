import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Foundation

extension ToolDeclaration {
    static let topicName = Argument("TOPIC", .text.named("TOPIC"), help: "The topic's name, such as shop/orders.")
    static let topicPrefix = OptionalArgument("PREFIX", .text, help: "Show only this topic and those below it.")
    static let message = Argument(
        "MESSAGE", .anyText, help: "The message, '-' for standard input, or '@FILE' for a file.")
    static let topicStart = OptionalFlag(
        "from", .text.named("OFFSET"), help: "Where to start: an offset, 'oldest' or 'next'.")
    static let messagesCount = OptionalFlag(
        "count", short: "n", .integer(in: 1...Int.max), help: "Stop after this many messages.")
    static let rawMessages = Switch("raw", short: "r", help: "Print only each message's exact bytes and a newline.")
    static let retainedMessages = OptionalFlag(
        "messages", .integer(in: 1...100_000), help: "How many messages to keep. A new topic keeps 10000.")
    static let retainedBytes = OptionalFlag(
        "bytes", .size(in: 1...(256 << 20)), help: "How many bytes to keep. A new topic keeps 16MiB.")
    static let retainedAge = OptionalFlag(
        "age", ValueParser.duration(in: .seconds(1)...(.seconds(31_536_000))).off(as: .zero),
        help: "How long to keep a message, or 'off' for no limit, as in a new topic.")

    static let topic = CommandDeclaration(
        "topic", summary: "Publishes and receives messages in one order for everybody.",
        examples: [
            .init("topic publish news hello", "Publish a message"), .init("topic follow news", "Print new messages"),
        ],
        subcommands: [
            CommandDeclaration(
                "publish", summary: "Appends a message and prints its offset. Creates the topic if needed.",
                arguments: [topicName, message], flags: [fencingTokens],
                examples: [.init("topic publish orders @order.json", "Publish a file as one message")]),
            CommandDeclaration(
                "follow", summary: "Prints new messages with their offsets, one per line, until Ctrl-C.",
                discussion: "Reconnects when a member fails. Fails rather than skip a message that is no longer kept.",
                arguments: [topicName], flags: [topicStart, messagesCount, rawMessages],
                examples: [.init("topic follow orders --from 42 --json", "Resume at offset 42, with JSON output")]),
            CommandDeclaration(
                "read", summary: "Prints the retained messages, oldest first, and exits.", arguments: [topicName],
                flags: [topicStart, messagesCount, rawMessages],
                examples: [.init("topic read orders -n 10", "Print the ten oldest messages")]),
            CommandDeclaration(
                "list", summary: "Shows the topics, their offsets and their limits.", arguments: [topicPrefix],
                examples: [.init("topic list", "Show all topics")]),
            CommandDeclaration(
                "retain", summary: "Sets the limits that are named. Creates the topic if needed.",
                arguments: [topicName], flags: [retainedMessages, retainedBytes, retainedAge],
                examples: [.init("topic retain orders --messages 50000 --age 24h", "Keep up to a day of messages")]),
            CommandDeclaration(
                "delete", summary: "Deletes a topic and its messages.", arguments: [topicName],
                examples: [.init("topic delete orders", "Delete the topic")]),
        ])
}

extension Tool {
    func topic() async throws(ConcordError) -> ExitCode {
        if parsed.command.last == "list" { return try await listTopics() }
        let name = parsed[ToolDeclaration.topicName]
        switch parsed.command.last {
        case "publish": return try await publish(to: name)
        case "retain": return try await setRetention(of: name)
        case "delete":
            try await client.deleteTopic(name)
            if isJSON { console.print(ToolJSON.text(of: ["name": name])) }
            return .success
        default: return try await showMessages(of: name, follows: parsed.command.last == "follow")
        }
    }

    private func publish(to name: String) async throws(ConcordError) -> ExitCode {
        let value: ConcordValue
        do throws(FileReadError) { value = try readValue(parsed[ToolDeclaration.message]) } catch {
            return fail(error.message)
        }
        let offset = try await client.publish(value, to: name)
        console.print(isJSON ? ToolJSON.text(of: ["offset": offset]) : "\(offset)")
        return .success
    }

    private func setRetention(of name: String) async throws(ConcordError) -> ExitCode {
        let (messages, bytes) = (parsed[ToolDeclaration.retainedMessages], parsed[ToolDeclaration.retainedBytes])
        let age = parsed[ToolDeclaration.retainedAge]
        guard messages != nil || bytes != nil || age != nil else {
            return failUsage("give --messages, --bytes or --age; 'concord topic list' shows the current limits")
        }
        let topic = try await client.topics(prefix: name).first { $0.name.utf8.elementsEqual(name.utf8) }
        var retention = topic?.retention ?? TopicRetention()
        if let age { retention.age = age == .zero ? nil : age }
        if let messages { retention.messages = UInt64(messages) }
        if let bytes { retention.bytes = UInt64(bytes) }
        try await client.setRetention(retention, of: name)
        if isJSON { console.print(ToolJSON.text(of: ["name": name])) }
        return .success
    }

    private func showMessages(of name: String, follows: Bool) async throws(ConcordError) -> ExitCode {
        var start: TopicStart
        switch parsed[ToolDeclaration.topicStart] ?? (follows ? "next" : "oldest") {
        case "oldest": start = .oldest
        case "next": start = .next
        case let text:
            guard let offset = UInt64(text), offset > 0 else {
                return failUsage("'--from' takes an offset of at least 1, 'oldest' or 'next'")
            }
            start = .offset(offset)
        }
        var remaining = parsed[ToolDeclaration.messagesCount] ?? .max
        if follows {
            for try await message in client.messages(of: name, from: start) {
                show(message)
                remaining -= 1
                if remaining == 0 || console.hasOutputFailed() { break }
            }
        } else {
            while remaining > 0, !console.hasOutputFailed() {
                let page = try await client.readMessages(of: name, from: start, limit: min(remaining, 1000))
                for message in page.messages { show(message) }
                remaining = page.hasMore ? remaining - page.messages.count : 0
                start = .offset(page.nextOffset)
            }
        }
        return console.hasOutputFailed() ? .outputFailed : .success
    }

    private func show(_ message: TopicMessage) {
        if isJSON {
            let text = message.value.string
            let output = MessageOutput(
                offset: message.offset, revision: message.revision, value: text,
                binary: text == nil ? message.value.data : nil)
            console.print(ToolJSON.text(of: output))
        } else if parsed[ToolDeclaration.rawMessages] {
            console.write(message.value.bytes + [UInt8(ascii: "\n")])
        } else {
            console.print("\(message.offset) \(Tool.oneLine(message.value.bytes))")
        }
    }

    private func listTopics() async throws(ConcordError) -> ExitCode {
        let list = try await client.topicList(prefix: parsed[ToolDeclaration.topicPrefix])
        guard !isJSON else {
            console.print(ToolJSON.text(of: list))
            return .success
        }
        var table = TextTable([
            ("TOPIC", .left), ("FIRST", .right), ("NEXT", .right), ("MESSAGES", .right), ("BYTES", .right),
            ("MAX AGE", .right),
        ])
        for topic in list.topics {
            table.append([
                Tool.sanitized(topic.name), "\(topic.firstOffset)", "\(topic.nextOffset)",
                "\(topic.messages)/\(topic.retain.messages)", "\(topic.bytes)/\(topic.retain.bytes)",
                topic.retain.ageMilliseconds.map(DurationText.text) ?? "-",
            ])
        }
        console.write([UInt8](table.text(console.style).utf8))
        return .success
    }
}

private struct MessageOutput: Encodable {
    var offset: UInt64
    var revision: UInt64
    var value: String?
    var binary: Data?

    private enum CodingKeys: String, CodingKey {
        case offset, revision, value
        case binary = "value_base64"
    }
}
