import ConcordAPI
import ConcordBytes
import ConcordModel

/// Fuzzes a web token, a set of keys and a login rule. A token gets a valid id, and meets a rule only if it has the rule's
/// audience. A rule that is accepted can be logged.
func fuzz(_ input: [UInt8]) {
    check(input)
    let parts = input.split(separator: 0x0A, maxSplits: 2, omittingEmptySubsequences: false)
    check(Array(parts.map { Base64URL.encode(Array($0)) }.joined(separator: ".".utf8)))
    var rule = rule
    rule.keys = (try? WebKeySet(parsing: input).usableKeys()) ?? []
    let given = try? JSONDocument.decodeRequest(LoginRuleRequest.self, from: input).rule(named: rule.name)
    for rule in [rule, given ?? rule] {
        var writer = ByteWriter()
        rule.encode(into: &writer)
        var reader = ByteReader(writer.bytes)
        precondition((try? LoginRule(decoding: &reader)) == rule, "a rule has changed in the log")
    }
}

private let rule: LoginRule = {
    var rule = LoginRule(name: Array("r".utf8))
    rule.audience = Array("concord".utf8)
    rule.claims = [LoginRule.Claim(name: Array("/a~1b/c".utf8), pattern: Array("x*".utf8))]
    return rule
}()

private func check(_ text: [UInt8]) {
    guard let token = try? WebToken(parsing: text[...]) else { return }
    for instance in [nil, token.allocation] {
        let id = token.tokenID(under: rule, instance: instance)
        precondition(
            TokenText.isName(id) && LoginRule.name(inTokenID: id) == rule.name, "a token's id is not its rule's")
    }
    precondition(token.untimeliness(at: token.expiresAt) != nil, "a token outlasts its expiry")
    precondition(!token.signature.isEmpty && text.starts(with: token.signed), "a token is not signed")
    let claims = Base64URL.decode(text.split(separator: UInt8(ascii: "."))[1]) ?? []
    let mayHaveAudience = claims.firstRange(of: rule.audience) != nil || claims.contains(UInt8(ascii: "\\"))
    precondition(token.mismatch(with: rule) != nil || mayHaveAudience, "a token meets a rule without its audience")
    precondition(!TokenText.redacted(text[...], cutAt: text.count).utf8.elementsEqual(text), "a token would be logged")
}
