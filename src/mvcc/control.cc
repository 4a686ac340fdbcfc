// Layout of a control; integers are varints:
//
//     step, expects_held
//     with a step:     id (16 bytes), seniority, open_from, deciding, timeout_ms, mark, settled
//     request (16 bytes; zero: none)
//     with a request:  fingerprint (8 bytes), note
//     from level 3:    flags, left out if zero: bit 0 all or nothing, 1 of programs, 2 numbered,
//                      3 wants the note
#include "mvcc/control.h"

#include "base/coding.h"

namespace kvstore::mvcc {
namespace {

constexpr std::uint64_t kAllOrNothingFlag = 1;
constexpr std::uint64_t kOfProgramsFlag = 2;
constexpr std::uint64_t kNumberedFlag = 4;
constexpr std::uint64_t kWantsNoteFlag = 8;
constexpr std::uint64_t kHasSenderFlag = 16;

bool take_flags(Decoder& from, Control& control) {
    const std::uint64_t flags = from.varint();
    if (flags == (kOfProgramsFlag | kHasSenderFlag)) {
        control.is_of_programs = true;
        control.id = txn::take_id(from);
        return control.step == Step::kNone && control.request.is_set() && control.has_sender();
    }
    if ((flags & ~kAllOrNothingFlag) == kWantsNoteFlag) {
        control.wants_note = true;
        control.is_all_or_nothing = flags != kWantsNoteFlag;
        return control.step == Step::kNone && control.request.is_set();
    }
    control.is_all_or_nothing = flags == kAllOrNothingFlag;
    control.is_numbered = flags == (kOfProgramsFlag | kNumberedFlag);
    control.is_of_programs = flags == kOfProgramsFlag || control.is_numbered;
    if (control.is_of_programs) {
        return control.step == Step::kNone && control.request.is_set();
    }
    return control.is_all_or_nothing &&
           (control.step == Step::kNone || control.step == Step::kCommit);
}

}  // namespace

std::optional<Control> node_request_of(const Control& control) {
    if (control.has_sender()) {
        return Control{.request = make_node_request(kNodeRequestLevel, 0, control.id.coordinator),
                       .fingerprint = control.id.number,
                       .is_of_programs = true,
                       .is_numbered = true};
    }
    return is_node_request(control.request) ? std::optional(control) : std::nullopt;
}

void encode_control(const Control& control, Bytes& to) {
    put_varint(to, static_cast<std::uint64_t>(control.step));
    put_varint(to, control.expects_held ? 1 : 0);
    if (control.step != Step::kNone) {
        txn::put_id(to, control.id);
        put_varint(to, control.seniority);
        put_varint(to, control.open_from);
        put_varint(to, control.deciding.value());
        put_varint(to, control.timeout_ms);
        put_length_prefixed(to, control.mark);
        put_length_prefixed(to, control.settled);
    }
    put_big_endian64(to, control.request.high);
    put_big_endian64(to, control.request.low);
    if (control.request.is_set()) {
        put_fixed(to, control.fingerprint);
        put_length_prefixed(to, control.note);
    }
    if (control.has_flags()) {
        put_varint(to,
                   (control.is_all_or_nothing ? kAllOrNothingFlag : 0) |
                       (control.is_of_programs ? kOfProgramsFlag : 0) |
                       (control.is_numbered ? kNumberedFlag : 0) |
                       (control.wants_note ? kWantsNoteFlag : 0) |
                       (control.has_sender() ? kHasSenderFlag : 0));
    }
    if (control.has_sender()) {
        txn::put_id(to, control.id);
    }
}

bool decode_control(Decoder& from, Control& control) {
    const std::uint64_t step = from.varint();
    const std::uint64_t expects_held = from.varint();
    control = {.step = static_cast<Step>(step), .expects_held = expects_held != 0};
    if (control.step != Step::kNone) {
        control.id = txn::take_id(from);
        control.seniority = static_cast<std::uint32_t>(from.varint());
        control.open_from = from.varint();
        control.deciding = ShardId(from.varint());
        control.timeout_ms = static_cast<std::uint32_t>(from.varint());
        control.mark = from.length_prefixed();
        control.settled = from.length_prefixed();
    }
    control.request.high = from.big_endian64();
    control.request.low = from.big_endian64();
    if (control.request.is_set()) {
        control.fingerprint = from.fixed<std::uint64_t>();
        control.note = from.length_prefixed();
    }
    if (!from.at_end() && !take_flags(from, control)) {
        return false;
    }
    return from.ok() && step <= static_cast<std::uint64_t>(Step::kForget) && expects_held <= 1;
}

}  // namespace kvstore::mvcc
