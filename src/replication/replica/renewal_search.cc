#include "replication/replica/renewal_search.h"

#include <algorithm>

#include "mvcc/bundle.h"
#include "mvcc/programs/late_renewal.h"

namespace kvstore::replication {

void RenewalSearch::search(ByteView encoded, std::size_t count_max) {
    if (!mvcc::is_bundle(encoded)) {
        search_command(encoded);
        return;
    }
    mvcc::BundleReader reader(encoded);
    for (mvcc::BundledCommand next; !has_ended_ && reader.left() > 0 && reader.read({&next, 1});) {
        if (reader.left() >= count_max) {
            continue;
        }
        if (next.encoded.empty()) {
            note(next.stamp, may_renew(next.operation));
        } else {
            search_command(next.encoded);
        }
    }
}

void RenewalSearch::search_command(ByteView encoded) {
    note(mvcc::encoded_stamp(encoded), /*is_found=*/false);
    if (has_ended_ || !mvcc::decode_command(encoded, command_).ok()) {
        return;
    }
    const auto writes = [this](const mvcc::Operation& operation) {
        return may_renew(operation);
    };
    const auto names_renewal = [this](const mvcc::KeyCondition& test) {
        return renews(test);
    };
    note(command_.stamp,
         std::ranges::any_of(command_.operations, writes) ||
             std::ranges::any_of(command_.else_operations, writes) ||
             std::ranges::any_of(command_.conditions, names_renewal));
}

bool RenewalSearch::may_renew(const mvcc::Operation& operation) const {
    const bool has_two_keys = mvcc::traits_of(operation.kind).target == mvcc::Target::kTwoKeys;
    return what_ == Expired::kKey &&
           (operation.key == key_ || (has_two_keys && operation.argument == key_));
}

bool RenewalSearch::renews(const mvcc::KeyCondition& test) const {
    return what_ == Expired::kFields && test.key == key_ &&
           mvcc::is_renewal_due_by(test, expired_date_ms_);
}

void RenewalSearch::note(Version stamp, bool is_found) {
    has_ended_ = has_ended_ || stamp.milliseconds() >= expired_ms_;
    if (is_found && !has_ended_) {
        found_ms_ = stamp.milliseconds();
        has_ended_ = true;
    }
}

}  // namespace kvstore::replication
