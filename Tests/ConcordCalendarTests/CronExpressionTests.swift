import ConcordCalendar
import Testing

@Suite struct CronExpressionTests {
    @Test(arguments: [
        ("@daily", "0 0 * * *"), (" @MIDNIGHT\n", "0 0 * * *"), ("@hourly", "0 * * * *"), ("@weekly", "0 0 * * 7"),
        ("@monthly", "0 0 1 * *"), ("@yearly", "0 0 1 1 *"), ("@annually", "0 0 1 jan *"),
        ("09\t07  *\u{A0}* MON-Fri\r\n", "9 7 * * 1-5"), ("0 0 1, 15 * *", "0 0 1,15 * *"),
        ("0 0 * Sept,december tues,Thursday", "0 0 * 9,12 2,4"), ("0 0 * * sat-sun", "0 0 * * 0,6"),
        ("0 0 * * 0-7", "0 0 * * mon-sun"), ("5/20 0 ? * 1", "5,25,45 0 * * 1"), ("0 0 * * sun#1", "0 0 * * 7#1"),
        ("5-55/25 0 l * *", "5,30,55 0 L * *"), ("0 0 * jul friL", "0 0 * 7 5l"),
    ])
    func `spellings of one schedule are equal`(text: String, plain: String) throws {
        let expression = try CronExpression(text)
        #expect(try expression == CronExpression(plain))
        #expect(try CronExpression(expression.text).text == expression.text)
        #expect(expression.text.utf8.allSatisfy { (0x20..<0x7F).contains($0) })
    }

    @Test(arguments: [
        ("60 * * * *", "the minute '60' is not a number from 0 to 59"), ("0 24 * * *", "the hour '24'"),
        ("0 0 0 * *", "the day of month '0'"), ("0 0 15W * *", "the day of month '15w'"),
        ("0 0 * 13 *", "the month '13'"), ("0 0 * mon *", "or a name such as jan"), ("0 0 * * 8", "day of week '8'"),
        ("0 0 * * L", "the day of week 'l'"), ("0 0 * * 0#6", "from 1 to 5 after the #"),
        ("*/0 * * * *", "the minute '*/0' needs a step"), ("*/90 * * * *", "a step from 1 to 60"),
        ("0 22-2 * * *", "the hour '22-2' runs backwards; write 22-23,0-2"), ("0 1,,2 * * *", "the hour '' lacks"),
        ("-5 * * * *", "the minute '-5'"), ("+5 * * * *", "the minute '+5'"), ("0 0 * * 1–5", "day of week '1–5'"),
        ("99999999999999999999 * * * *", "the minute"), ("\u{1B} * * * *", "the minute '?'"),
        ("0 0 30 2 *", "the day of month '30' never occurs in the month '2'"), ("0 0 */31 * 1#2", "never occurs"),
        ("", "not 0"), ("0 0 * *", "five fields"), ("0 0 0 * * *", "no seconds"), ("@reboot", "not one of @hourly"),
        ("@every 5m", "not one of"), ("CRON_TZ=UTC 0 0 * * *", "given separately"),
        (String(repeating: "1,", count: 200) + "1 * * * *", "at most 256 bytes"),
    ])
    func `a refusal names the cause`(text: String, cause: String) {
        #expect(refusal { try CronExpression(text) }.contains(cause))
    }

    @Test func `either day field is enough, unless one begins with a star`() throws {
        func days(_ expression: String) throws -> [String] {
            try schedule(expression).names(3, after: "2027-01-01").map { String($0.dropFirst(5).prefix(5)) }
        }
        #expect(try days("0 0 13 * fri") == ["01-08", "01-13", "01-15"])
        #expect(try days("0 0 */2 * fri") == ["01-15", "01-29", "02-05"])
        #expect(try days("0 0 1-31/2 * fri") == ["01-03", "01-05", "01-07"])
        #expect(try days("0 0 30 2 fri") == ["02-05", "02-12", "02-19"])
        #expect(try days("0 0 L * *") == ["01-31", "02-28", "03-31"])
        #expect(try days("0 0 * * 0#1") == ["01-03", "02-07", "03-07"])
        #expect(try days("0 0 * * 5L") == ["01-29", "02-26", "03-26"])
    }
}
