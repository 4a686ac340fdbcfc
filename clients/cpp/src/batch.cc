#include "batch.h"

#include <utility>

namespace kvstore::detail {

OpResult result_of(OpReply op, const Error& context) {
    if (!op.fault) {
        return std::move(op.value);
    }
    Error error = context;
    error.code = op.fault->code;
    error.message = op.fault->message;
    error.revision = op.fault->revision;
    return op.fault->may_be_done ? unknown_outcome(error) : error;
}

Batch::Batch(std::span<const Op> ops, const CallOptions& options)
    : has_given_id_(!options.request_id.empty()) {
    for (const Op& op : ops) {
        places_.push_back({.is_write = op.kind != Op::Kind::kGet});
    }
}

std::optional<Fault> Batch::judge(Reply& reply) {
    std::vector<OpReply*> answers(places_.size());
    for (OpReply& outcome : reply.outcomes) {
        if (outcome.index < answers.size()) {
            answers[outcome.index] = &outcome;
        }
    }
    std::optional<Fault> open;
    bool may_have_written = false;
    for (std::size_t i = 0; i < places_.size(); ++i) {
        Place& place = places_[i];
        if (!place.is_settled() && answers[i] != nullptr) {
            place.outcome = std::move(*answers[i]);
        } else if (!place.is_settled()) {
            place.outcome.emplace().fault = garbage_fault();
        }
        const std::optional<Fault>& fault = place.outcome->fault;
        place.may_be_done = place.may_be_done || !fault || fault->may_be_done;
        // A verdict counts too: a repeat without this id could overturn it.
        may_have_written =
            may_have_written || (place.is_write && (place.may_be_done || place.is_settled()));
        if (!place.is_settled() && (!open || fault->may_pass)) {
            open = fault;
        }
    }
    if (open) {
        open->may_be_done = may_have_written;
    }
    return open;
}

Result<std::vector<OpResult>> Batch::take_results(const Ending& ending) {
    if (!ending.reply.ok() && std::ranges::none_of(places_, &Place::is_settled)) {
        return ending.reply.error();
    }
    std::vector<OpResult> results;
    for (Place& place : places_) {
        if (!place.is_settled()) {
            const bool stays_unknown = has_given_id_ && is_passing(place.outcome->fault->code);
            place.outcome->fault->may_be_done =
                place.is_write && (place.may_be_done || ending.has_lost_reply || stays_unknown);
        }
        results.push_back(result_of(*std::move(place.outcome), ending.context));
    }
    return results;
}

}  // namespace kvstore::detail
