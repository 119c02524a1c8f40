import ConcordAPI
import ConcordBytes
import ConcordModel

/// Exports the listed instances of all services in the formats of Prometheus and Traefik.
struct ServiceRegistry {
    /// The instances, grouped by service.
    private let entries: [(service: [UInt8], instance: StoredInstance)]

    init(_ registered: [RegisteredInstance]) {
        entries = registered.compactMap { entry in
            StoredInstance(listed: entry.instance).flatMap { $0.hasPort ? (entry.service, $0) : nil }
        }
    }

    func document(for format: ServicesFormat) -> [UInt8] {
        var writer = ByteWriter()
        switch format {
        case .names, .prometheus: writePrometheus(into: &writer)
        case .traefik: writeTraefik(into: &writer)
        }
        return writer.bytes
    }

    /// Writes one target group per instance, because each instance has its own labels.
    private func writePrometheus(into writer: inout ByteWriter) {
        writer.writeRaw("[")
        for (position, (service, instance)) in entries.enumerated() {
            if position > 0 { writer.writeRaw(",") }
            writer.writeRaw("{\"labels\":{\"__meta_concord_instance\":")
            writer.writeJSONStringLossy(instance.view.id)
            writeMetadataLabels(of: instance, into: &writer)
            writer.writeRaw(",\"__meta_concord_service\":")
            writer.writeJSONStringLossy(service)
            if case let tags = instance.tags, !tags.isEmpty {
                writer.writeRaw(",\"__meta_concord_tags\":\",")
                for tag in tags {
                    writer.writeRaw(tag)
                    writer.writeRaw(",")
                }
                writer.writeRaw("\"")
            }
            if let weight = instance.specialWeight {
                writer.writeRaw(",\"__meta_concord_weight\":\"")
                writer.writeRaw(weight)
                writer.writeRaw("\"")
            }
            if let zone = instance.zone {
                writer.writeRaw(",\"__meta_concord_zone\":\"")
                writer.writeRaw(zone)
                writer.writeRaw("\"")
            }
            writer.writeRaw("},\"targets\":[\"")
            instance.writeAuthority(into: &writer)
            writer.writeRaw("\"]}")
        }
        writer.writeRaw("]")
    }

    /// Several keys can map to one label. The last in byte order wins, so that every scrape sees the same value.
    private func writeMetadataLabels(of instance: StoredInstance, into writer: inout ByteWriter) {
        var labels = instance.metadata.map { (name: $0.key.map(Self.labelByte), key: $0.key, value: $0.value) }
        labels.sort {
            $0.name == $1.name ? $1.key.lexicographicallyPrecedes($0.key) : $0.name.lexicographicallyPrecedes($1.name)
        }
        for (position, label) in labels.enumerated() where position == 0 || labels[position - 1].name != label.name {
            writer.writeRaw(",\"__meta_concord_metadata_")
            writer.writeRaw(label.name)
            writer.writeRaw("\":\"")
            writer.writeRaw(label.value)
            writer.writeRaw("\"")
        }
    }

    /// A label's name consists of ASCII letters, digits and underscores.
    private static func labelByte(_ byte: UInt8) -> UInt8 {
        switch byte {
        case 0x30...0x39, 0x41...0x5A, 0x61...0x7A: byte
        default: UInt8(ascii: "_")
        }
    }

    private func writeTraefik(into writer: inout ByteWriter) {
        // Traefik refuses a document that contains an empty map.
        guard !entries.isEmpty else { return writer.writeRaw("{}") }
        writer.writeRaw("{\"http\":{\"services\":{")
        for (position, (service, instance)) in entries.enumerated() {
            if position > 0, entries[position - 1].service == service {
                writer.writeRaw(",")
            } else {
                if position > 0 { writer.writeRaw("]}},") }
                writeForYAML(service, into: &writer)
                writer.writeRaw(":{\"loadBalancer\":{\"servers\":[")
            }
            writer.writeRaw("{\"url\":\"http://")
            instance.writeAuthority(into: &writer)
            writer.writeRaw("\"")
            if let weight = instance.specialWeight {
                writer.writeRaw(",\"weight\":")
                writer.writeRaw(weight)
            }
            writer.writeRaw("}")
        }
        writer.writeRaw("]}}}}}")
    }

    /// Traefik reads the document as YAML, which forbids some characters that JSON allows, and ends a line at others.
    private func writeForYAML(_ name: [UInt8], into writer: inout ByteWriter) {
        var json = ByteWriter()
        json.writeJSONStringLossy(name)
        for scalar in String(decoding: json.bytes, as: UTF8.self).unicodeScalars {
            switch scalar.value {
            case 0x7F...0x9F, 0x2028, 0x2029, 0xFEFF, 0xFFFE, 0xFFFF:
                writer.writeRaw("\\u")
                writer.writeHexadecimal(UInt8(scalar.value >> 8))
                writer.writeHexadecimal(UInt8(scalar.value & 0xFF))
            default: writer.writeRaw(Array(scalar.utf8))
            }
        }
    }
}
